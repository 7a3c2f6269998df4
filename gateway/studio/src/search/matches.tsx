import type { ComponentChildren } from "preact";
import { useCallback, useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { MemoryHit, Turn, TurnHit } from "../api/types.ts";
import { loadTurns } from "../conversations/turns.ts";
import { deleteTurn, EFFECTS } from "../inspector/DeleteTurns.tsx";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { MemoryBadges } from "../ui/badges.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { formatTime, projectName, shorten } from "../ui/format.ts";
import { Markdown } from "../ui/Markdown.tsx";
import { href, toConversation, toMemory } from "../ui/route.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";

/** The reply, the person's reaction, and the reply to that. */
const FOLLOWING = 3;
const FOLLOWING_CHARACTERS = 300;

interface Erasable {
    /** Absent if the reader may not erase. */
    onErase?: (text: string) => void;
}

interface FrameProps extends Erasable {
    /** Absent for the reader's own words. */
    by?: string;
    at?: string;
    project?: string;
    text: string;
    marks: ComponentChildren;
    effect: string;
    onDelete: () => Promise<unknown>;
}

function Frame({ by = "You", at, project, text, marks, effect, onDelete, onErase }: FrameProps) {
    const { canWrite, changed } = useWorkspace();
    const [isDeleting, setDeleting] = useState(false);
    const remove = async () => {
        await onDelete();
        setDeleting(false);
        changed("Deleted.");
    };
    return (
        <>
            <div class="row between">
                <span class="badges">
                    <strong>{by}</strong>
                    {at && <span>{formatTime(at)}</span>}
                    <span>{project ? projectName(project) : "every repository"}</span>
                    {marks}
                </span>
                <span class="actions">
                    {canWrite && (
                        <button type="button" class="small quiet" onClick={() => setDeleting(true)}>
                            Delete
                        </button>
                    )}
                    {onErase && (
                        <button type="button" class="small quiet" onClick={() => onErase(text)}>
                            Erase
                        </button>
                    )}
                </span>
            </div>
            <Markdown text={text} />
            {isDeleting && (
                <FormDialog
                    title="Delete this?"
                    submit="Delete it"
                    danger
                    onSubmit={remove}
                    onClose={() => setDeleting(false)}
                >
                    <p class="turn text">{shorten(text, 200)}</p>
                    <p>{effect}</p>
                    <UndoNote projects={[project]} />
                </FormDialog>
            )}
        </>
    );
}

export function MemoryMatch({ memory, onErase }: Erasable & { memory: MemoryHit }) {
    const marks = (
        <>
            <MemoryBadges memory={memory} />
            <a href={href({ ...toMemory(memory.id), q: "" })}>Evidence and history</a>
        </>
    );
    return (
        <Frame
            by={memory.written_by ?? memory.origin_site ?? (memory.written_as === "curated" ? "Curator" : undefined)}
            at={memory.updated_at}
            project={memory.project}
            text={memory.content}
            marks={marks}
            effect="The note is deleted. The conversation that it came from remains."
            onDelete={() => request("DELETE", memoryPath(memory.id))}
            onErase={onErase}
        />
    );
}

export function TurnMatch({ turn, onErase }: Erasable & { turn: TurnHit }) {
    const { project, session_id, turn_index, role } = turn;
    const { revision } = useWorkspace();
    const { data, error } = useLoad(
        useCallback(
            async () => (session_id ? (await loadTurns(project, session_id)).turns : []),
            [project, session_id],
        ),
        revision,
    );
    const later = data?.filter((other) => other.turn_index > turn_index && other.role !== "tool") ?? [];
    const shown = later.filter((_, at) => at < FOLLOWING || at === later.length - 1);
    const marks = (
        <>
            {role !== "user" && <span class="badge">{role === "assistant" ? "their agent" : role}</span>}
            {session_id && (
                <a href={href({ ...toConversation(session_id, project), page: "activity" })}>Whole conversation</a>
            )}
        </>
    );
    return (
        <>
            <Frame
                by={turn.written_by ?? turn.origin_site}
                at={turn.observed_at}
                project={project}
                text={turn.text ?? ""}
                marks={marks}
                effect={EFFECTS.turn}
                onDelete={() => deleteTurn(turn.turn_id)}
                onErase={onErase}
            />
            <ErrorNotice error={error} />
            {shown.length > 0 && (
                <ol class="outcome" aria-label="What came of it">
                    {shown.map((other, at) => (
                        <Following
                            key={other.transcript_id}
                            turn={other}
                            isEnd={at === FOLLOWING && later.length > shown.length}
                        />
                    ))}
                </ol>
            )}
        </>
    );
}

function Following({ turn: { role, author, person, text = "" }, isEnd }: { turn: Turn; isEnd: boolean }) {
    return (
        <li>
            <strong>
                {isEnd && "At the end, "}
                {role === "user" && author ? (
                    <Author id={author} person={person} />
                ) : role === "assistant" ? (
                    "Agent"
                ) : (
                    "Program"
                )}
                :
            </strong>
            <Markdown text={shorten(text, FOLLOWING_CHARACTERS)} />
        </li>
    );
}
