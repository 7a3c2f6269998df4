import { useState } from "preact/hooks";
import { AddLine } from "../project/AddLine.tsx";
import { useWorkspace } from "../workspace.ts";
import { CreateMemory } from "./CreateMemory.tsx";
import { unsavedOf } from "./drafts.ts";
import { EditMemory } from "./EditMemory.tsx";

/** Opens the dialog that was open when the tab left to sign in again. */
export function ResumeEdit() {
    const { author } = useWorkspace();
    const [unsaved, setUnsaved] = useState(() => unsavedOf(author));
    const close = () => setUnsaved(undefined);
    if (!unsaved) return null;
    if ("memory" in unsaved) return <EditMemory memory={unsaved.memory} unsaved={unsaved.edits} onClose={close} />;
    if ("created" in unsaved) return <CreateMemory unsaved={unsaved.created} onClose={close} />;
    const { project, content, isNote, choices } = unsaved;
    return <AddLine project={project} draft={content} isNote={isNote} choices={choices} onClose={close} />;
}
