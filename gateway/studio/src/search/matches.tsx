// One result: a note, or a conversation with its matching turns.
import { useCallback, useState } from "preact/hooks";
import type { Turn, TurnHit } from "../api/types.ts";
import { NoteMenu } from "../browse/NoteMenu.tsx";
import { EVERYWHERE } from "../context/load.ts";
import { loadTurns } from "../conversations/turns.ts";
import { bodyOf, pathOf } from "../documents/sections.ts";
import { deleteTurn, EFFECTS } from "../inspector/DeleteTurns.tsx";
import { useMayWrite } from "../project/names.ts";
import { undoOfBatches } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { MemoryBadges } from "../ui/badges.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { count, projectName, shorten } from "../ui/format.ts";
import { Menu, type MenuItem } from "../ui/Menu.tsx";
import { href, navigate, toConversation, toDocument, toMemory } from "../ui/route.ts";
import { Await } from "../ui/states.tsx";
import { Age } from "../ui/Age.tsx";
import { useWorkspace } from "../workspace.ts";
import { Excerpt } from "./Excerpt.tsx";
import type { Group, Match } from "./load.ts";

const TURNS_SHOWN = 2;
/** The reply, the person's reaction, and the reply to that. */
const FOLLOWING = 3;

export interface Erasable {
    /** Absent if the reader may not erase. */
    onErase?: (text: string) => void;
}

interface Props extends Erasable {
    matcher?: RegExp;
}

const toTurn = ({ session_id, project, turn_id }: TurnHit) => ({
    ...toConversation(session_id, project, turn_id),
    page: "activity",
});

/** An answer is shown below what was asked. */
const withPrompt = (match: Match): Match[] =>
    "turn" in match && match.prompt ? [{ ...match, id: match.prompt.turn_id, turn: match.prompt }, match] : [match];

const indexOf = (match: Match) => ("turn" in match ? match.turn.turn_index : 0);

export function Result({ group, ...props }: Props & { group: Group }) {
    const [best] = group;
    const { project: scope } = useWorkspace();
    const [isWhole, setWhole] = useState(false);
    const turn = "turn" in best ? best.turn : undefined;
    const { project } = "turn" in best ? best.turn : best.memory;
    const section = "memory" in best && best.memory.source_name ? best.memory : undefined;
    const shown = (isWhole ? group : group.slice(0, TURNS_SHOWN)).toSorted((a, b) => indexOf(a) - indexOf(b));
    return (
        <li class="match">
            <div class="row between">
                <span class="badges">
                    <strong>{section?.label ?? best.by}</strong>
                    {!section?.undated && <Age time={best.at} />}
                    {project !== scope && <span>{project ? projectName(project) : "Everybody"}</span>}
                    {"memory" in best && !section && <MemoryBadges memory={best.memory} withProject={false} />}
                    {section?.page_status && <span class="badge">{section.page_status}</span>}
                </span>
                {turn?.session_id && <a href={href(toTurn(turn))}>Open conversation</a>}
                {section && (
                    <a href={href(toDocument(project || EVERYWHERE, section.source_name ?? "", section.label))}>
                        Open document
                    </a>
                )}
                {!turn && !section && <a href={href(toMemory(best.id))}>Open note</a>}
            </div>
            {shown.flatMap(withPrompt).map((match) => (
                <Passage key={match.id} match={match} {...props} />
            ))}
            {shown.length < group.length && (
                <button type="button" class="link" onClick={() => setWhole(true)}>
                    {count(group.length - shown.length, "more match", "more matches")}
                </button>
            )}
            {turn?.session_id && <Outcome turn={turn} session={turn.session_id} />}
        </li>
    );
}

const ROLES: Record<string, string> = { user: "Person", assistant: "Agent" };

function Passage({ match, matcher, onErase }: Props & { match: Match }) {
    const text = "turn" in match ? (match.turn.text ?? "") : match.memory.content;
    const erase = onErase && { title: "Erase", danger: true, onSelect: () => onErase(text) };
    return (
        <div class="said">
            {"turn" in match && (
                <small>{match.turn.role === "user" ? match.by : (ROLES[match.turn.role] ?? "Program")}</small>
            )}
            <Excerpt
                text={"memory" in match && match.memory.source_name ? bodyOf(match.memory) : text}
                path={"memory" in match && match.memory.source_name ? pathOf(match.memory) : undefined}
                matcher={matcher}
            />
            {"turn" in match ? (
                <TurnMenu turn={match.turn} erase={erase} />
            ) : (
                <NoteMenu
                    id={match.id}
                    project={match.memory.project}
                    text={text}
                    isSection={!!match.memory.source_name}
                    more={[erase]}
                />
            )}
        </div>
    );
}

function TurnMenu({ turn, erase }: { turn: TurnHit; erase?: MenuItem }) {
    const { changed } = useWorkspace();
    const mayWrite = useMayWrite()(turn.project);
    const [isDeleting, setDeleting] = useState(false);
    const remove = async () => {
        const batches = await deleteTurn(turn.turn_id);
        setDeleting(false);
        changed("Deleted.", undoOfBatches(batches, changed));
    };
    return (
        <>
            <Menu
                label="Actions for this match"
                items={[
                    turn.session_id && { title: "Open at this turn", onSelect: () => navigate(toTurn(turn)) },
                    mayWrite && { title: "Delete", danger: true, onSelect: () => setDeleting(true) },
                    erase,
                ]}
            />
            {isDeleting && (
                <FormDialog
                    title="Delete this?"
                    submit="Delete it"
                    danger
                    onSubmit={remove}
                    onClose={() => setDeleting(false)}
                >
                    <p class="turn text">{shorten(turn.text ?? "", 200)}</p>
                    <p>{EFFECTS.turn}</p>
                    <UndoNote projects={[turn.project]} />
                </FormDialog>
            )}
        </>
    );
}

function Outcome({ turn: { project, turn_index }, session }: { turn: TurnHit; session: string }) {
    const { revision } = useWorkspace();
    const [isOpen, setOpen] = useState(false);
    const load = useCallback(async () => {
        if (!isOpen) return undefined;
        const { turns } = await loadTurns(project, session);
        return turns.filter((other) => other.turn_index > turn_index && other.role !== "tool");
    }, [isOpen, project, session, turn_index]);
    const loaded = useLoad(load, revision);
    return (
        <details onToggle={(event) => setOpen(event.currentTarget.open)}>
            <summary>What came of it</summary>
            {isOpen && (
                <Await value={loaded}>
                    {(later = []) => (
                        <div class="outcome">
                            {!later.length && "The conversation ends here."}
                            {later.slice(0, FOLLOWING).map((turn) => (
                                <Following key={turn.transcript_id} turn={turn} />
                            ))}
                            {later.length > FOLLOWING + 1 && <small>At the end:</small>}
                            {later
                                .slice(FOLLOWING)
                                .slice(-1)
                                .map((turn) => (
                                    <Following key={turn.transcript_id} turn={turn} />
                                ))}
                        </div>
                    )}
                </Await>
            )}
        </details>
    );
}

function Following({ turn: { role, author, person, text = "" } }: { turn: Turn }) {
    return (
        <div class="said">
            <small>
                {role === "user" && author ? <Author id={author} person={person} /> : (ROLES[role] ?? "Program")}
            </small>
            <Excerpt text={text} />
        </div>
    );
}
