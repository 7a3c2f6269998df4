import { useCallback, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Turn } from "../api/types.ts";
import { Lines } from "../context/Lines.tsx";
import { loadRecalled, recalledIn } from "../context/load.ts";
import { deleteConversation, deleteTurn, EFFECTS, SitesNote } from "../inspector/DeleteTurns.tsx";
import { AddLine } from "../project/AddLine.tsx";
import { useMayWrite } from "../project/names.ts";
import { undoOfBatches } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { capitalize, formatTime, shorten } from "../ui/format.ts";
import { StoredText } from "../ui/StoredText.tsx";
import { Menu } from "../ui/Menu.tsx";
import { href, navigate, toMemory, type Route } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { titleOf } from "./chats.ts";
import { loadTurns } from "./turns.ts";

const TURNS_PER_STEP = 200;

/** The conversation that `route` names. `back` is the list that it was opened from. */
export function OpenChat({ route: { session = "", of: project = "", turn }, back }: { route: Route; back: Route }) {
    return <Reader key={`${project} ${session}`} project={project} session={session} start={turn} back={back} />;
}

interface Props {
    project: string;
    session: string;
    /** The ID of the turn at which it opens. */
    start?: string;
    back: Route;
}

function Reader({ project, session, start, back }: Props) {
    const { revision, changed } = useWorkspace();
    const canWrite = useMayWrite()(project);
    const loaded = useLoad(
        useCallback(() => loadTurns(project, session), [project, session]),
        revision,
    );
    const title = titleOf(loaded.data?.turns.find(({ role }) => role === "user")?.text?.slice(0, 400) ?? "") || session;
    const [steps, setSteps] = useState(1);
    const startsAt = loaded.data?.turns.findIndex((turn) => turn.transcript_id === start) ?? 0;
    const shown = Math.max(startsAt, 0) + steps * TURNS_PER_STEP;
    const [deleting, setDeleting] = useState<Turn | "conversation">();
    const what = deleting === "conversation" ? deleting : "turn";
    const remove = async (target: Turn | "conversation") => {
        let batches: number[] = [];
        if (target === "conversation") await deleteConversation(project, session);
        else batches = await deleteTurn(target.transcript_id);
        setDeleting(undefined);
        if (target === "conversation") navigate(back);
        changed(`Deleted the ${what}.`, undoOfBatches(batches, changed));
    };
    return (
        <Await value={loaded}>
            {({ turns, truncated }) => (
                <>
                    <div class="reader-title">
                        <a class="back" href={href(back)} aria-label="All chats">
                            ←
                        </a>
                        <h2>{title}</h2>
                        <Menu
                            label="Actions for this conversation"
                            items={[
                                canWrite &&
                                    turns.length > 0 && {
                                        title: "Delete conversation",
                                        danger: true,
                                        onSelect: () => setDeleting("conversation"),
                                    },
                            ]}
                        />
                    </div>
                    {truncated && <p class="notice">Some turns are missing. An export has the whole conversation.</p>}
                    {!turns.length && <Empty title="This conversation has no turns" />}
                    <ol class="stack" aria-label="Turns">
                        {turns.slice(0, shown).map((turn) => (
                            <Message
                                key={turn.transcript_id}
                                turn={turn}
                                isStart={turn.transcript_id === start}
                                onDelete={canWrite ? () => setDeleting(turn) : undefined}
                            />
                        ))}
                    </ol>
                    {turns.length > shown && (
                        <button type="button" onClick={() => setSteps(steps + 1)}>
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
                            {deleting === "conversation" && <SitesNote project={project} session={session} />}
                            <UndoNote projects={[project]} />
                        </FormDialog>
                    )}
                </>
            )}
        </Await>
    );
}

export function Message({ turn, isStart, onDelete }: { turn: Turn; isStart: boolean; onDelete?: () => void }) {
    const element = useRef<HTMLLIElement>(null);
    const [isAdding, setAdding] = useState(false);
    useLayoutEffect(() => {
        if (isStart) element.current?.scrollIntoView();
    }, [isStart]);
    const { role, author, observed_at, node_ids = [] } = turn;
    const handles = role === "tool" ? recalledIn(turn.text ?? "") : [];
    const text = handles.length ? (turn.text ?? "").replace(/\nrecalled: .*$/, "") : (turn.text ?? "");
    return (
        <li ref={element} class="turn" data-role={role} aria-current={isStart}>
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
                <Menu
                    label="Actions for this turn"
                    items={[
                        onDelete && { title: "Add a line from this", onSelect: () => setAdding(true) },
                        onDelete && { title: "Delete turn", danger: true, onSelect: onDelete },
                    ]}
                />
            </div>
            {role === "user" || role === "assistant" ? (
                <StoredText text={text} />
            ) : (
                <details hidden={text === "Activity:"} open={isStart}>
                    <summary>{shorten(text.slice(0, 400), 100)}</summary>
                    <p class="text">{text}</p>
                </details>
            )}
            {handles.length > 0 && <Recalled project={turn.project ?? ""} handles={handles.join(" ")} />}
            {isAdding && <AddLine project={turn.project ?? ""} draft={text} onClose={() => setAdding(false)} />}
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
                            <Lines lines={lines} withOrigin />
                        </>
                    )}
                </Await>
            )}
        </details>
    );
}
