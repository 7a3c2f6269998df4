import { useCallback, useState } from "preact/hooks";
import { request, tool } from "../api/client.ts";
import type { Turn } from "../api/types.ts";
import { undoOfBatches } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

export const EFFECTS = {
    turn: "The selected turn is deleted, with its answer and the memories that came only from them.",
    conversation: "All its turns are deleted, with the memories that came only from it.",
};

/** Returns the batches of the trash that an undo restores. */
export async function deleteTurn(node_id: string): Promise<number[]> {
    const { batch } = await tool("delete_node", { node_id });
    return typeof batch === "number" ? [batch] : [];
}

export async function deleteConversation(project: string | undefined, session_id: string | undefined): Promise<void> {
    const clear = (flags: object) =>
        request<{ deleted_sessions: number }>("POST", "api/tools/clear_session", {
            body: { project, session_id, ...flags },
        });
    // Without a project, the call clears the sessions of this name in every project.
    if (!project && (await clear({ dry_run: true })).deleted_sessions > 1) {
        throw new Error(
            "A project has a conversation with the same ID, which would go too. Delete the turns one by one.",
        );
    }
    await clear({ confirm: true });
}

/** Names the other sites that would lose what they wrote in a conversation. */
export function SitesNote({ project, session }: { project: string | undefined; session: string | undefined }) {
    const preview = useCallback(() => {
        const body = { project, session_id: session, dry_run: true };
        return request<{ warning?: string }>("POST", "api/tools/clear_session", { body });
    }, [project, session]);
    const warning = useLoad(preview).data?.warning;
    return warning ? <p role="alert">{warning}.</p> : null;
}

interface Props {
    turn: Pick<Turn, "transcript_id" | "project" | "session_id">;
    onDone: () => void;
}

/** Deletes a turn or its conversation, after a confirmation. */
export function DeleteTurns({ turn: { transcript_id, project, session_id }, onDone }: Props) {
    const { changed } = useWorkspace();
    const [choice, setChoice] = useState<keyof typeof EFFECTS>();
    const action = useWrite(onDone);
    const remove = async () => {
        let batches: number[] = [];
        if (choice === "turn") batches = await deleteTurn(transcript_id);
        else await deleteConversation(project, session_id);
        onDone();
        changed(`Deleted the ${choice ?? ""}.`, undoOfBatches(batches, changed));
    };
    if (!choice) {
        return (
            <div class="row end">
                <button type="button" class="danger" onClick={() => setChoice("turn")}>
                    Delete turn
                </button>
                {session_id && (
                    <button type="button" class="danger" onClick={() => setChoice("conversation")}>
                        Delete conversation
                    </button>
                )}
            </div>
        );
    }
    return (
        <div class="stack">
            <p role="alert">{EFFECTS[choice]}</p>
            {choice === "conversation" && <SitesNote project={project} session={session_id} />}
            <UndoNote projects={[project]} />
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
                    Delete it
                </button>
            </div>
        </div>
    );
}
