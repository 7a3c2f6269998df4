import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Turn } from "../api/types.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

const CHOICES = {
    turn: "The selected turn is deleted. Memories that were extracted from it remain.",
    conversation: "All its turns are deleted, with the memories that came only from it.",
};

interface Props {
    turn: Pick<Turn, "transcript_id" | "project" | "session_id">;
    onDone: () => void;
}

/** Deletes a turn or its conversation, after a confirmation. */
export function DeleteTurns({ turn: { transcript_id, project, session_id }, onDone }: Props) {
    const { changed } = useWorkspace();
    const [choice, setChoice] = useState<keyof typeof CHOICES>();
    const action = useWrite(onDone);
    const remove = async () => {
        if (choice === "turn") await request("DELETE", `api/transcripts/${encodeURIComponent(transcript_id)}`);
        else await request("POST", "api/tools/clear_session", { body: { project, session_id, confirm: true } });
        onDone();
        changed(`Deleted the ${choice ?? ""}.`);
    };
    if (!choice) {
        return (
            <div class="row end">
                <button type="button" class="danger" onClick={() => setChoice("turn")}>
                    Delete turn
                </button>
                {/* Without a project, the call would clear sessions of this name in every project. */}
                {session_id && project && (
                    <button type="button" class="danger" onClick={() => setChoice("conversation")}>
                        Delete conversation
                    </button>
                )}
            </div>
        );
    }
    return (
        <div class="stack">
            <p role="alert">{CHOICES[choice]} This cannot be undone.</p>
            <ErrorNotice error={action.error} />
            <div class="row end">
                <button type="button" onClick={() => setChoice(undefined)}>
                    Cancel
                </button>
                <button
                    type="button"
                    class="danger solid"
                    aria-disabled={action.busy}
                    onClick={() => action.run(remove)}
                >
                    Delete permanently
                </button>
            </div>
        </div>
    );
}
