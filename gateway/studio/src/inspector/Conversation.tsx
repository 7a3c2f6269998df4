import { useCallback, useEffect, useRef } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Turn, TurnPage } from "../api/types.ts";
import { fetchPages, useLoad } from "../ui/async.ts";
import { Dialog } from "../ui/Dialog.tsx";
import { capitalize, formatTime } from "../ui/format.ts";
import { ErrorNotice, Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { DeleteTurns } from "./DeleteTurns.tsx";
import { Highlighted } from "./Highlighted.tsx";

const PAGES_MAX = 10;

interface Props {
    turn: Pick<Turn, "transcript_id" | "project" | "session_id" | "turn_index" | "role" | "text" | "observed_at">;
    spans: number[][];
    onClose: () => void;
}

/** A turn among the other turns of its session. */
export function Conversation({ turn, spans, onClose }: Props) {
    const { transcript_id, project, session_id } = turn;
    const { canWrite } = useWorkspace();
    const load = useCallback(async () => {
        if (!session_id) return [];
        return fetchPages(PAGES_MAX, (cursor) =>
            request<TurnPage>("GET", "api/graph/transcripts", { query: { project, session_id, limit: 200, cursor } }),
        );
    }, [project, session_id]);
    const { data: pages, error, loading, reload } = useLoad(load);
    // Without a project filter, the listing includes sessions of the same name in every project.
    const listed = (pages ?? []).flatMap((page) => page.transcripts).filter((other) => project ?? !other.project);
    const turns = listed.some((other) => other.transcript_id === transcript_id) ? listed : [...listed, turn];

    const current = useRef<HTMLLIElement>(null);
    useEffect(() => current.current?.scrollIntoView({ block: "center" }), [pages]);

    return (
        <Dialog title={session_id ? `Conversation: ${session_id}` : "Turn"} onClose={onClose}>
            {loading && <Spinner />}
            <ErrorNotice error={error} retry={reload} />
            {pages?.at(-1)?.next_cursor && (
                <p class="notice">Some turns may be missing. An export has the full session.</p>
            )}
            <ol class="conversation" aria-label="Turns" tabIndex={0}>
                {turns
                    .toSorted((a, b) => a.turn_index - b.turn_index)
                    .map((other) => {
                        const isCurrent = other.transcript_id === transcript_id;
                        return (
                            <li
                                key={other.transcript_id}
                                class="turn"
                                aria-current={isCurrent}
                                ref={isCurrent ? current : null}
                            >
                                <small>
                                    {capitalize(other.role)} · {formatTime(other.observed_at)}
                                </small>
                                <Highlighted text={other.text ?? ""} spans={isCurrent ? spans : []} />
                            </li>
                        );
                    })}
            </ol>
            {canWrite && <DeleteTurns turn={turn} onDone={onClose} />}
        </Dialog>
    );
}
