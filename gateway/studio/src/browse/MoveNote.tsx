import { useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { EVERYWHERE } from "../context/load.ts";
import { entryOf, keyOf, readersOf } from "../project/names.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { SelectField } from "../ui/fields.tsx";
import { projectName, shorten } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";

export function MoveNote({ memory, onClose }: { memory: FullMemory; onClose: () => void }) {
    const { projects, changed } = useWorkspace();
    const [target, setTarget] = useState("");
    const options = new Map([["", "Choose a project"]]);
    for (const { name, may_write, finished } of projects) {
        if (may_write && !finished && keyOf(name) !== keyOf(memory.project ?? "")) options.set(name, projectName(name));
    }
    if (memory.project) options.set(EVERYWHERE, "Everybody, in every project");
    const move = async () => {
        if (!target) throw new Error("Choose a project.");
        await request("POST", `${memoryPath(memory.id)}/scope`, { body: { project: target } });
        onClose();
        changed(
            target === EVERYWHERE
                ? "Everybody’s agents now read the note."
                : `Moved the note to ${projectName(target)}.`,
        );
    };
    return (
        <FormDialog title="Move this note" submit="Move" onSubmit={move} onClose={onClose}>
            <p class="turn text">{shorten(memory.content, 400)}</p>
            <SelectField label="To" options={options} value={target} onChange={setTarget} />
            <p aria-live="polite">{target && readersOf(target, entryOf(projects, target)?.access)}</p>
        </FormDialog>
    );
}
