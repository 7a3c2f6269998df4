import { useRef, useState } from "preact/hooks";
import type { Person } from "../api/types.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { countPeople } from "../ui/format.ts";
import { Copyable, CopyButton } from "../ui/Secret.tsx";
import { Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { invite, type Invited } from "./api.ts";
import { check, inviteAll, INVITEES_HINT, inviteesOf } from "./invitees.ts";

export function Links({ invited }: { invited: Invited[] }) {
    return (
        <>
            <p>Send each link privately. It works once, within seven days, and is shown only now.</p>
            {invited.length > 1 && (
                <div class="row">
                    <CopyButton
                        title="Copy all as a table"
                        text={invited.map(({ name, link }) => `${name}\t${link}\n`).join("")}
                    />
                </div>
            )}
            <ul class="stack" aria-label="Invitations">
                {invited.map(({ name, link }) => (
                    <li key={link} class="stack">
                        <strong>{name}</strong>
                        <Copyable text={link} />
                    </li>
                ))}
            </ul>
        </>
    );
}

export function InvitationDialog({ invited, onClose }: { invited: Invited[]; onClose: () => void }) {
    return (
        <Dialog title={invited.length > 1 ? "Invitations" : "Invitation"} onClose={onClose}>
            <Links invited={invited} />
            <div class="row end">
                <button type="button" class="primary" onClick={onClose}>
                    Done
                </button>
            </div>
        </Dialog>
    );
}

/** The server keeps no link, so this makes another, which ends an earlier one that was not used. */
export function InviteAgain({ person, onClose }: { person: Person; onClose: () => void }) {
    const { changed } = useWorkspace();
    const [invited, setInvited] = useState<Invited>();
    if (invited) return <InvitationDialog invited={[invited]} onClose={onClose} />;
    const create = async () => {
        setInvited(await invite(person.name, person.id));
        changed(`Invited ${person.name}.`);
    };
    return (
        <FormDialog title="Invite again?" submit="Create link" onSubmit={create} onClose={onClose}>
            <p>
                Whoever opens the link acts as “{person.name}”, and can read their personal memory. An earlier link
                ends.
            </p>
        </FormDialog>
    );
}

export function InvitePeople({ onClose }: { onClose: () => void }) {
    const { changed, names } = useWorkspace();
    const [known] = useState(names.map(({ name }) => name));
    const [text, setText] = useState("");
    const done = useRef<Invited[]>([]);
    const [invited, setInvited] = useState<Invited[]>([]);
    const [state, setState] = useState<"open" | "busy" | "done">("open");
    if (state === "done") return <InvitationDialog invited={invited} onClose={onClose} />;
    const finish = () => {
        setState("done");
        changed(`Invited ${countPeople(done.current.length)}.`);
    };
    const create = async () => {
        const invitees = inviteesOf(text);
        if (!invitees.length) throw new Error("Enter a name.");
        check(invitees, known);
        setState("busy");
        try {
            await inviteAll(invitees, done.current, setInvited);
        } finally {
            setState("open");
        }
        finish();
    };
    // Links that were made before a failure are shown only once.
    const cancel = () => (done.current.length ? finish() : onClose());
    return (
        <FormDialog title="Invite people" submit="Create links" onSubmit={create} onClose={cancel}>
            <TextField
                label="Names"
                placeholder={"First name and surname: sales, managers"}
                hint={INVITEES_HINT}
                rows={6}
                value={text}
                onChange={setText}
                required
                autofocus
            />
            {state === "busy" && <Spinner>{invited.length} invited…</Spinner>}
        </FormDialog>
    );
}
