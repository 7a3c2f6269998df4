import { useCallback, useEffect, useRef } from "preact/hooks";
import type { Turn } from "../api/types.ts";
import { loadTurns } from "../conversations/turns.ts";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { Dialog } from "../ui/Dialog.tsx";
import { capitalize, formatTime, shorten } from "../ui/format.ts";
import { StoredText } from "../ui/StoredText.tsx";
import { ErrorNotice, Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { DeleteTurns } from "./DeleteTurns.tsx";
import { Highlighted } from "./Highlighted.tsx";

interface Props {
    turn: Pick<
        Turn,
        | "transcript_id"
        | "project"
        | "session_id"
        | "turn_index"
        | "role"
        | "text"
        | "observed_at"
        | "author"
        | "person"
    >;
    spans: number[][];
    onClose: () => void;
}

/** A turn among the other turns of its session. */
export function Conversation({ turn, spans, onClose }: Props) {
    const { transcript_id, project, session_id } = turn;
    const { canWrite } = useWorkspace();
    const load = useCallback(
        async () => (session_id ? loadTurns(project, session_id) : undefined),
        [project, session_id],
    );
    const { data, error, loading, reload } = useLoad(load);
    const listed = data?.turns ?? [];
    const turns = listed.some((other) => other.transcript_id === transcript_id) ? listed : [...listed, turn];

    const current = useRef<HTMLLIElement>(null);
    useEffect(() => current.current?.scrollIntoView({ block: "center" }), [data]);

    return (
        <Dialog
            title={session_id ? shorten(listed[0]?.text?.slice(0, 200) ?? "Conversation", 60) : "Turn"}
            onClose={onClose}
        >
            {loading && <Spinner />}
            <ErrorNotice error={error} retry={reload} />
            {data?.truncated && <p class="notice">Some turns may be missing. An export has the full session.</p>}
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
                                    {capitalize(other.role)} ·{" "}
                                    {other.role === "user" && other.author && (
                                        <>
                                            <Author id={other.author} person={other.person} /> ·{" "}
                                        </>
                                    )}
                                    {formatTime(other.observed_at)}
                                </small>
                                {isCurrent && spans.length ? (
                                    <Highlighted text={other.text ?? ""} spans={spans} />
                                ) : (
                                    <StoredText text={other.text ?? ""} />
                                )}
                            </li>
                        );
                    })}
            </ol>
            {canWrite && <DeleteTurns turn={turn} onDone={onClose} />}
        </Dialog>
    );
}
