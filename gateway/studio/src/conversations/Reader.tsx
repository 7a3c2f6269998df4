import { useCallback, useState } from "preact/hooks";
import type { Turn } from "../api/types.ts";
import { Lines } from "../context/Lines.tsx";
import { loadRecalled, recalledIn } from "../context/load.ts";
import { deleteConversation, deleteTurn, EFFECTS } from "../inspector/DeleteTurns.tsx";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { capitalize, formatTime, shorten } from "../ui/format.ts";
import { Markdown } from "../ui/Markdown.tsx";
import { href, toMemory } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { loadTurns } from "./turns.ts";

const TURNS_PER_STEP = 200;

interface Props {
    project: string;
    session: string;
    title: string;
    onDeleted: () => void;
}

export function Reader({ project, session, title, onDeleted }: Props) {
    const { revision, canWrite, changed } = useWorkspace();
    const loaded = useLoad(
        useCallback(() => loadTurns(project, session), [project, session]),
        revision,
    );
    const [shown, setShown] = useState(TURNS_PER_STEP);
    const [deleting, setDeleting] = useState<Turn | "conversation">();
    const what = deleting === "conversation" ? deleting : "turn";
    const remove = async (target: Turn | "conversation") => {
        await (target === "conversation" ? deleteConversation(project, session) : deleteTurn(target.transcript_id));
        setDeleting(undefined);
        if (target === "conversation") onDeleted();
        changed(`Deleted the ${what}.`);
    };
    return (
        <Await value={loaded}>
            {({ turns, truncated }) => (
                <>
                    <div class="row between">
                        <h2>{title}</h2>
                        {canWrite && turns.length > 0 && (
                            <button type="button" class="danger" onClick={() => setDeleting("conversation")}>
                                Delete conversation
                            </button>
                        )}
                    </div>
                    {truncated && <p class="notice">Some turns are missing. An export has the whole conversation.</p>}
                    {!turns.length && <Empty title="This conversation has no turns" />}
                    <ol class="stack" aria-label="Turns">
                        {turns.slice(0, shown).map((turn) => (
                            <Message
                                key={turn.transcript_id}
                                turn={turn}
                                onDelete={canWrite ? () => setDeleting(turn) : undefined}
                            />
                        ))}
                    </ol>
                    {turns.length > shown && (
                        <button type="button" onClick={() => setShown(shown + TURNS_PER_STEP)}>
                            Show more
                        </button>
                    )}
                    {deleting && (
                        <FormDialog
                            title={`Delete this ${what}?`}
                            submit="Delete it"
                            danger
                            onSubmit={() => remove(deleting)}
                            onClose={() => setDeleting(undefined)}
                        >
                            <p class="turn text">
                                {deleting === "conversation" ? title : shorten(deleting.text ?? "", 200)}
                            </p>
                            <p>{EFFECTS[what]}</p>
                            <UndoNote projects={[project]} />
                        </FormDialog>
                    )}
                </>
            )}
        </Await>
    );
}

function Message({ turn, onDelete }: { turn: Turn; onDelete?: () => void }) {
    const { role, author, observed_at, node_ids = [] } = turn;
    const handles = role === "tool" ? recalledIn(turn.text ?? "") : [];
    const text = handles.length ? (turn.text ?? "").replace(/\nrecalled: .*$/, "") : (turn.text ?? "");
    return (
        <li class="turn" data-role={role}>
            <div class="row between">
                <small>
                    {capitalize(role)}
                    {role === "user" && author && (
                        <>
                            {" "}
                            · <Author id={author} person={turn.person} />
                        </>
                    )}{" "}
                    · {formatTime(observed_at)}
                    {node_ids.map((id, index) => (
                        <>
                            {" "}
                            · <a href={href(toMemory(id))}>Memory{node_ids.length > 1 && ` ${String(index + 1)}`}</a>
                        </>
                    ))}
                </small>
                {onDelete && (
                    <button type="button" class="quiet small" onClick={onDelete}>
                        Delete turn
                    </button>
                )}
            </div>
            {role === "user" || role === "assistant" ? (
                <Markdown text={text} />
            ) : (
                <details hidden={text === "Activity:"}>
                    <summary>{shorten(text.slice(0, 400), 100)}</summary>
                    <p class="text">{text}</p>
                </details>
            )}
            {handles.length > 0 && <Recalled project={turn.project ?? ""} handles={handles.join(" ")} />}
        </li>
    );
}

function Recalled({ project, handles }: { project: string; handles: string }) {
    const { revision } = useWorkspace();
    const [isOpen, setOpen] = useState(false);
    const loaded = useLoad(
        useCallback(
            async () => (isOpen ? loadRecalled(project, handles.split(" ")) : undefined),
            [isOpen, project, handles],
        ),
        revision,
    );
    return (
        <details onToggle={(event) => setOpen(event.currentTarget.open)}>
            <summary>What the agent was told</summary>
            {isOpen && (
                <Await value={loaded}>
                    {(lines = []) => (
                        <>
                            <p class="muted">
                                The hooks added these lines because they were on the project page or matched the prompt.
                                They are shown as they read now, without any that you cannot read or that were erased.
                            </p>
                            <Lines lines={lines} />
                        </>
                    )}
                </Await>
            )}
        </details>
    );
}
