// Shows the text that an upload has held back, and stores it if the person says so.
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { useWorkspace } from "../workspace.ts";
import type { Held } from "./api.ts";

interface Props {
    name: string;
    held: Held;
    onRelease: () => Promise<void>;
    onClose: () => void;
}

export function ReleaseHeld({ name, held, onRelease, onClose }: Props) {
    const { team } = useWorkspace();
    const title = `Held text of ${name}`;
    const text = <p class="notice text">{held.text || "The file has no new text, but lacks a corrected section."}</p>;
    if (held.needs_administrator && !team) {
        return (
            <Dialog title={title} onClose={onClose}>
                <p>It may be what somebody has erased. Only an administrator can store it, by uploading this file.</p>
                {text}
            </Dialog>
        );
    }
    return (
        <FormDialog title={title} submit="Store it" onSubmit={onRelease} onClose={onClose}>
            <p>
                {held.needs_administrator && "Check that it has nothing that was erased. "}
                {held.reason === "other_reader" && "Corrections that cannot be found again end."}
            </p>
            {text}
        </FormDialog>
    );
}
