import { useState } from "preact/hooks";
import type { Person } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { Copyable } from "../ui/Secret.tsx";
import { useWorkspace } from "../workspace.ts";
import { GATEWAY_URL, invite, type Invited } from "./api.ts";

const hasDownloads = async () => (await fetch(`${GATEWAY_URL}/downloads/SHA256SUMS`)).ok;

export function ConnectCommands() {
    const { data, loading } = useLoad(hasDownloads);
    if (loading) return null;
    if (!data) {
        return (
            <>
                <Copyable text={`waggle connect ${GATEWAY_URL}`} />
                <p class="muted">
                    This server does not hand out the program waggle yet. Its operator can add it with{" "}
                    <code class="flag">--downloads</code>.
                </p>
            </>
        );
    }
    return (
        <>
            <Copyable text={`curl -fsS ${GATEWAY_URL}/install.sh | sh`} />
            <Copyable text={`~/.local/bin/waggle connect ${GATEWAY_URL}`} />
        </>
    );
}

export function Links({ invited }: { invited: Invited[] }) {
    return (
        <>
            <p>Send each link privately. It works once, within seven days, and is shown only now.</p>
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

export function InvitationDialog({ invited, onClose }: { invited: Invited; onClose: () => void }) {
    return (
        <Dialog title="Invitation" onClose={onClose}>
            <Links invited={[invited]} />
            <div class="row end">
                <button type="button" class="primary" onClick={onClose}>
                    Done
                </button>
            </div>
        </Dialog>
    );
}

/** Invites a new person, or a listed one again. */
export function InvitePerson({ person, onClose }: { person?: Person; onClose: () => void }) {
    const { changed, names } = useWorkspace();
    const [name, setName] = useState(person?.name ?? "");
    const [invited, setInvited] = useState<Invited>();
    if (invited) return <InvitationDialog invited={invited} onClose={onClose} />;
    const create = async () => {
        if (!person && names.some((known) => known.name.toLowerCase() === name.trim().toLowerCase()))
            throw new Error(
                "Somebody of this name is listed already. Choose Invite again in their menu, or give another name.",
            );
        setInvited(await invite(name.trim(), person?.id));
        changed(`Invited ${name.trim()}.`);
    };
    return (
        <FormDialog
            title={person ? "Invite again?" : "Invite a person"}
            submit="Create link"
            onSubmit={create}
            onClose={onClose}
        >
            {person ? (
                <p>Whoever opens the link acts as “{person.name}”, and can read their personal memory.</p>
            ) : (
                <TextField
                    label="Name"
                    hint="As colleagues see it."
                    value={name}
                    onChange={setName}
                    required
                    autofocus
                />
            )}
        </FormDialog>
    );
}
