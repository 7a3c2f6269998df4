import { ApiError, memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { countMemories } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";

export type BulkAction = "close" | "delete";

const WORDS = {
    close: { verb: "Close", done: "Closed", effect: "They leave recall and briefings, and stay in the history." },
    delete: {
        verb: "Delete",
        done: "Deleted",
        effect: "Their versions and links go too; their source turns remain. This cannot be undone.",
    },
};

interface Props {
    action: BulkAction;
    memories: FullMemory[];
    onClose: () => void;
}

/** Stops at the first failure. A memory that has changed since it was listed is a failure. */
export function BulkDialog({ action, memories, onClose }: Props) {
    const { changed } = useWorkspace();
    const { verb, done, effect } = WORDS[action];
    const apply = ({ id, version: expected_version }: FullMemory) =>
        action === "delete"
            ? request("DELETE", memoryPath(id), { query: { expected_version } })
            : request("PATCH", memoryPath(id), { body: { expected_version, valid_to: "now" } });
    const submit = async () => {
        let [applied, held] = [0, 0];
        try {
            for (const memory of memories.filter(({ state }) => action === "delete" || state !== "closed")) {
                try {
                    await apply(memory);
                    applied++;
                } catch (error) {
                    if (!(error instanceof ApiError && error.code === "pending_approval")) throw error;
                    held++;
                }
            }
            onClose();
        } finally {
            changed(`${done} ${countMemories(applied)}.${held ? ` ${held} wait for approval.` : ""}`);
        }
    };
    return (
        <FormDialog
            title={`${verb} ${countMemories(memories.length)}?`}
            submit={`${verb} them`}
            danger={action === "delete"}
            onSubmit={submit}
            onClose={onClose}
        >
            <p>{effect}</p>
        </FormDialog>
    );
}
