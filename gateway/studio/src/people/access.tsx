// The dialogs that give and take away a person's access.
import { useCallback, useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Key, Person } from "../api/types.ts";
import { setAdministrator } from "../team/api.ts";
import { erase, MemoryLinks, Report, type Erased } from "../team/Erase.tsx";
import { InviteAgain } from "../team/Invitations.tsx";
import { useLoad } from "../ui/async.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { Checkbox } from "../ui/fields.tsx";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { revoke } from "./Keys.tsx";
import { personPath } from "./load.ts";

interface Props {
    person: Person;
    onClose: () => void;
}

/** Keys are not created on the public listener. */
export function KeyCommand({ person, onClose }: Props) {
    return (
        <Dialog title="Next, create a key" onClose={onClose}>
            <p>To give “{person.name}” a key, run this on the server, with --tenant-id if you use the operator key:</p>
            <code class="secret">waggle key create --person {person.id} --name laptop</code>
            <div class="row end">
                <button type="button" class="primary" onClick={onClose} autofocus>
                    Done
                </button>
            </div>
        </Dialog>
    );
}

/** Other gateways accept a removed person's credentials for this long. */
const KEY_CACHE_MS = 4_000;

async function eraseWork({ id, credentials }: Person): Promise<Erased | undefined> {
    await new Promise((resolve) => setTimeout(resolve, KEY_CACHE_MS));
    for (const below of ["", "/*"]) await erase({ whole_project: `.personal/${id}${below}` });
    return credentials[0] && erase({ author: credentials[0].author });
}

export function RemovePerson({ person, onClose }: Props) {
    const { changed, team } = useWorkspace();
    const [erases, setErases] = useState(false);
    const [report, setReport] = useState<Erased>();
    const author = person.credentials[0]?.author;
    const preview = useLoad(
        useCallback(async () => (erases && author ? erase({ author, dry_run: true }) : undefined), [erases, author]),
    );
    const finish = (rest = "") => {
        onClose();
        changed(`Removed ${person.name}${erases ? ", and erased what they wrote" : ""}.${rest}`);
    };
    const remove = async () => {
        if (erases && author && !preview.data) throw new Error("Wait until it is counted what would be erased.");
        const removed = await request<Person & { warnings?: string[] }>("DELETE", personPath(person.id));
        const erased = erases ? await eraseWork(removed) : undefined;
        if (erased?.review.length || erased?.removed.length) setReport(erased);
        else finish(removed.warnings?.map((warning) => ` ${warning}.`).join(""));
    };
    if (report) {
        const rest = report.review.length
            ? " The command waggle erase --status lists what is left to review, except copies for everybody."
            : "";
        return <Report erased={report} onClose={() => finish(rest)} />;
    }
    return (
        <FormDialog title="Remove this person?" submit="Remove" danger onSubmit={remove} onClose={onClose}>
            <p>Every key of “{person.name}” is revoked, and they can no longer sign in.</p>
            {team ? (
                <>
                    <Checkbox value={erases} onChange={setErases}>
                        Also erase their personal memory and all that they wrote
                    </Checkbox>
                    {erases && author && (
                        <Await value={preview}>
                            {(found) =>
                                found && (
                                    <>
                                        <p class="notice" role="status">
                                            This erases {found.counts}, and cannot be undone.
                                        </p>
                                        <MemoryLinks
                                            label="These go whole, with what others gave to them"
                                            ids={found.removed}
                                        />
                                    </>
                                )
                            }
                        </Await>
                    )}
                </>
            ) : (
                <>
                    <p>What they wrote is kept. To erase that too, run:</p>
                    <code class="secret">waggle person remove {person.id} --erase</code>
                </>
            )}
        </FormDialog>
    );
}

export function WithdrawInvitation({ person, keys, onClose }: Props & { keys: Key[] }) {
    const { changed } = useWorkspace();
    const withdraw = async () => {
        for (const key of keys) if (key.person?.id === person.id && key.invited_until) await revoke(key);
        onClose();
        changed("Invitation withdrawn.");
    };
    return (
        <FormDialog title="Withdraw this invitation?" submit="Withdraw" danger onSubmit={withdraw} onClose={onClose}>
            <p>The link of “{person.name}” stops working.</p>
        </FormDialog>
    );
}

export function ChangeRole({ person, onClose }: Props) {
    const { changed, team } = useWorkspace();
    const isPromoted = !!team?.administrators.includes(person.id);
    const verb = isPromoted ? "Demote" : "Promote";
    const change = async () => {
        await setAdministrator(person.id, !isPromoted);
        onClose();
        changed(`${verb}d ${person.name}.`);
    };
    return (
        <FormDialog title={`${verb} this person?`} submit={verb} onSubmit={change} onClose={onClose}>
            <p>
                {isPromoted
                    ? `“${person.name}” stops being an administrator within seconds.`
                    : `Once they have closed Studio and opened it again, “${person.name}” can invite, promote and remove people, and erase anything. Their agents get no further rights.`}
            </p>
        </FormDialog>
    );
}

export function ReadmitPerson({ person, onClose }: Props) {
    const { changed, team } = useWorkspace();
    const [done, setDone] = useState(false);
    if (done && team && person.kind === "person") return <InviteAgain person={person} onClose={onClose} />;
    if (done) return <KeyCommand person={person} onClose={onClose} />;
    const readmit = async () => {
        await request("PATCH", personPath(person.id), { body: { readmit: true } });
        setDone(true);
        changed(`Readmitted ${person.name}.`);
    };
    return (
        <FormDialog title="Readmit this person?" submit="Readmit" onSubmit={readmit} onClose={onClose}>
            <p>“{person.name}” can then sign in again. Their old keys stay revoked.</p>
        </FormDialog>
    );
}
