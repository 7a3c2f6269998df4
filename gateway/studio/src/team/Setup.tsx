// The first administrator's one page.
import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { PersonName } from "../api/types.ts";
import { personPath } from "../people/load.ts";
import { useAction } from "../ui/async.ts";
import { TextField } from "../ui/fields.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { invite, repositoryName, setRepositories, splitLines, type Invited } from "./api.ts";
import { ConnectCommands, Links } from "./Invitations.tsx";
import { RepositoriesField } from "./Repositories.tsx";

/** The name that `waggle standalone` gives them. */
export const FIRST_ADMINISTRATOR = "Administrator";

export function Setup({ own }: { own: PersonName }) {
    const { changed } = useWorkspace();
    const [name, setName] = useState(own.name === FIRST_ADMINISTRATOR ? "" : own.name);
    const [repositories, setText] = useState("");
    const [colleagues, setColleagues] = useState("");
    const [invited, setInvited] = useState<Invited[]>([]);
    const [isDone, setDone] = useState(false);
    const action = useAction();
    const save = async () => {
        await setRepositories({ repositories: splitLines(repositories).map(repositoryName) });
        await request("PATCH", personPath(own.id), { body: { name } });
        // After a failure, a second attempt invites only the others.
        for (const colleague of splitLines(colleagues).filter((one) => !invited.some((done) => done.name === one))) {
            const created = await invite(colleague);
            setInvited((earlier) => [...earlier, created]);
        }
        setDone(true);
        changed("Your team is set up.");
    };
    return (
        <main class="page">
            <h1>Set up your team</h1>
            {!isDone && (
                <form
                    class="card stack"
                    onSubmit={(event) => {
                        event.preventDefault();
                        action.run(save);
                    }}
                >
                    <TextField label="Your name" value={name} onChange={setName} required autofocus />
                    <RepositoriesField value={repositories} onChange={setText} required />
                    <TextField
                        label="Colleagues"
                        hint="One name on each line. You can invite more under People."
                        rows={3}
                        value={colleagues}
                        onChange={setColleagues}
                    />
                    <ErrorNotice error={action.error} />
                    <div class="row end">
                        <button class="primary" aria-disabled={action.busy}>
                            Save and invite
                        </button>
                    </div>
                </form>
            )}
            {invited.length > 0 && (
                <section class="card stack">
                    <h2>Invitations</h2>
                    <Links invited={invited} />
                </section>
            )}
            {isDone && (
                <section class="card stack">
                    <h2>Connect your own coding clients</h2>
                    <ConnectCommands />
                </section>
            )}
        </main>
    );
}
