// What an administrator should know about who reads what.
import { request } from "../api/client.ts";
import type { Schemas, Team } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

const PATH = "api/admin/team/end-user-notes";

const loadNotes = () => request<Schemas["EndUserNotes"]>("GET", PATH);

export function Audience({ team }: { team: Team }) {
    const { revision, changed } = useWorkspace();
    const { data } = useLoad(loadNotes, revision);
    const action = useWrite();
    const withdraw = (id: string) =>
        action.run(async () => {
            await request("DELETE", `${PATH}/${id}`);
            changed("End users no longer read that note.");
        });
    return (
        <>
            {!team.has_redaction && (
                <p class="muted">
                    The server masks no credentials in notes. To turn that on, an operator sets{" "}
                    <code>mask = ["credentials"]</code> under <code>[redaction]</code> in the policy.
                </p>
            )}
            {!!data?.notes.length && (
                <section class="stack" aria-label="Notes that end users read">
                    <h2>Every end user can read these notes</h2>
                    {data.notes.map(({ id, content }) => (
                        <div key={id} class="row between">
                            <span>{content}</span>
                            <button type="button" onClick={() => withdraw(id)}>
                                Keep for the team
                            </button>
                        </div>
                    ))}
                    {data.next && (
                        <p class="muted">
                            <code>waggle audience list</code> shows the older ones.
                        </p>
                    )}
                    <ErrorNotice error={action.error} />
                </section>
            )}
        </>
    );
}
