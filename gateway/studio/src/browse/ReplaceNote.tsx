// Stores a note in the place of another, which stays in the history.
import { useState } from "preact/hooks";
import { tool } from "../api/client.ts";
import type { FullMemory, MemoryType } from "../api/types.ts";
import { EVERYWHERE } from "../context/load.ts";
import { hasOwnLabel } from "../graph/model.ts";
import { useReadersOf } from "../project/names.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { shorten } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";

export function ReplaceNote({ memory, onClose }: { memory: FullMemory; onClose: () => void }) {
    const { changed } = useWorkspace();
    const [content, setContent] = useState(memory.content);
    const project = memory.project || EVERYWHERE;
    const readers = useReadersOf()(project);
    const replace = async () => {
        if (!content.trim() || content.trim() === memory.content.trim()) throw new Error("Enter what holds now.");
        const stored = await tool("store_node", {
            content,
            label: hasOwnLabel(memory) ? memory.label : shorten(content.trim(), 80),
            node_type: memory.node_type as MemoryType,
            tags: memory.tags,
            project,
            supersedes: [memory.id],
        });
        onClose();
        // Deleting a successor makes the note before it current again.
        const undo = async () => {
            await tool("delete_node", { node_id: stored.id, expected_version: stored.version });
            changed("The earlier note is back.");
        };
        changed("Note replaced.", stored.created ? undo : undefined);
    };
    return (
        <FormDialog title="Replace note" submit="Replace" onSubmit={replace} onClose={onClose}>
            <p class="turn text">{shorten(memory.content, 200)}</p>
            <TextField
                label="What holds now"
                hint="The old note stays in the history. To correct a mistake, choose Edit instead."
                rows={3}
                value={content}
                onChange={setContent}
                required
                autofocus
            />
            <p class="muted">{readers}</p>
        </FormDialog>
    );
}
