// The dialogs that give and take away a person's access.
import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Person } from "../api/types.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { useWorkspace } from "../workspace.ts";
import { personPath } from "./load.ts";

interface Props {
    person: Person;
    onClose: () => void;
}

/** Keys are not created on the public listener. */
export function KeyCommand({ person, onClose }: Props) {
    return (
        <Dialog title="Next, create a key" onClose={onClose}>
            <p>To give “{person.name}” a key, run:</p>
            <code class="secret">waggle key create --person {person.id} --name laptop</code>
            <div class="row end">
                <button type="button" class="primary" onClick={onClose} autofocus>
                    Done
                </button>
            </div>
        </Dialog>
    );
}

export function RemovePerson({ person, onClose }: Props) {
    const { changed } = useWorkspace();
    const remove = async () => {
        await request("DELETE", personPath(person.id));
        onClose();
        changed(`Removed ${person.name}.`);
    };
    return (
        <FormDialog title="Remove this person?" submit="Remove" danger onSubmit={remove} onClose={onClose}>
            <p>
                Every key of “{person.name}” is revoked, and they can no longer sign in. What they wrote is kept. To
                erase that too, run:
            </p>
            <code class="secret">waggle person remove {person.id} --erase</code>
        </FormDialog>
    );
}

export function ReadmitPerson({ person, onClose }: Props) {
    const { changed } = useWorkspace();
    const [done, setDone] = useState(false);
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
