import { useRef, useState } from "preact/hooks";
import { ApiError, memoryPath, patiently, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { reopen } from "../context/load.ts";
import { deleteMemory, SourceChoice } from "../inspector/sources.tsx";
import { restoreBatch, restoreEach } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { countMemories } from "../ui/format.ts";
import { Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";

export type BulkAction = "close" | "delete";

const WORDS = {
    close: { verb: "Retire", done: "Retired", effect: "They leave recall and briefings, and stay in the history." },
    delete: {
        verb: "Delete",
        done: "Deleted",
        effect: "Their versions and links go too.",
    },
};

interface Props {
    action: BulkAction;
    memories: FullMemory[];
    onClose: () => void;
}

/** Deleting its successor has raised a note's version. If its words have changed too, the listed version makes the deletion fail. */
async function reopened(listed: FullMemory): Promise<FullMemory> {
    const present = await patiently(() => request<FullMemory>("GET", memoryPath(listed.id))).catch(() => listed);
    return present.content === listed.content ? present : listed;
}

/** Stops at the first failure. A memory that has changed since it was listed is a failure. */
export function BulkDialog({ action, memories, onClose }: Props) {
    const { changed } = useWorkspace();
    const { verb, done, effect } = WORDS[action];
    const [withSources, setWithSources] = useState(false);
    const [progress, setProgress] = useState<number>();
    /** Of the memories that went together with their turns. */
    const batches = useRef(new Map<string, number[]>()).current;
    const apply = async (memory: FullMemory) => {
        if (action === "delete") {
            const deleted = await deleteMemory(memory, withSources);
            if (deleted.batches.length) batches.set(memory.id, deleted.batches);
            return;
        }
        const headers = { "idempotency-key": `studio close ${memory.id} ${String(memory.version)}` };
        const body = { expected_version: memory.version, valid_to: "now" };
        await patiently(() => request("PATCH", memoryPath(memory.id), { headers, body }));
    };
    const eligible = memories.filter(({ state }) => action === "delete" || state === "current");
    // A note that replaced another goes first, so that the one before it is current again.
    const storedAt = (memory: FullMemory) => Date.parse(memory.created_at ?? memory.updated_at);
    eligible.sort((a, b) => storedAt(b) - storedAt(a) || b.id.localeCompare(a.id));
    const submit = async () => {
        const applied: string[] = [];
        let held = 0;
        try {
            for (const memory of eligible) {
                try {
                    setProgress(applied.length + held);
                    await apply(applied.includes(memory.superseded_by ?? "") ? await reopened(memory) : memory);
                    applied.push(memory.id);
                } catch (error) {
                    if (!(error instanceof ApiError && error.code === "pending_approval")) throw error;
                    held++;
                }
            }
            onClose();
        } finally {
            setProgress(undefined);
            const undo = async () => {
                if (action === "delete") {
                    for (const batch of [...batches.values()].flat().toReversed()) await restoreBatch(batch);
                    const alone = applied.filter((id) => !batches.has(id));
                    changed(batches.size && !alone.length ? "Restored." : await restoreEach(alone.toReversed()));
                    return;
                }
                for (const id of applied) await patiently(() => reopen(id));
                changed(`Reopened ${countMemories(applied.length)}.`);
            };
            const message = `${done} ${countMemories(applied.length)}.${held ? ` ${held} wait for approval.` : ""}`;
            changed(message, applied.length ? undo : undefined);
        }
    };
    return (
        <FormDialog
            title={`${verb} ${countMemories(eligible.length)}?`}
            submit={`${verb} them`}
            danger={action === "delete"}
            onSubmit={submit}
            onClose={onClose}
        >
            <p>{effect}</p>
            {action === "delete" && <UndoNote projects={memories.map(({ project }) => project)} />}
            {eligible.length < memories.length && (
                <p>Those that have ended already, or not yet valid, stay as they are.</p>
            )}
            {action === "delete" && <SourceChoice value={withSources} onChange={setWithSources} />}
            {progress !== undefined && (
                <Spinner>
                    {progress} of {eligible.length} done…
                </Spinner>
            )}
        </FormDialog>
    );
}
