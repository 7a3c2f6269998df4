// The reader's own chat messages that say what a note says. Deleting the note leaves them, and only a person can judge them.
import { useCallback } from "preact/hooks";
import { PAGE_BUDGET, tool } from "../api/client.ts";
import type { TurnHit } from "../api/types.ts";
import { shortLabelOf, useMayWrite } from "../project/names.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { formatDate, shorten } from "../ui/format.ts";

const HITS_MAX = 50;
const SHOWN_MAX = 8;
const QUERY_CHARS_MAX = 500;

function wordsOf(text: string): Set<string> {
    const segments = new Intl.Segmenter(undefined, { granularity: "word" }).segment(text.toLowerCase());
    return new Set([...segments].filter(({ isWordLike }) => isWordLike).map(({ segment }) => segment));
}

/** A hit names its writer unless that is the reader. The words that the note was extracted from are hidden with it. */
async function search(id: string, text: string): Promise<TurnHit[]> {
    const query = shorten(text, QUERY_CHARS_MAX);
    // A mixed search leaves out a message that a note among its hits already says.
    const found = await tool("query_graph", {
        query,
        retrieval_mode: "replay",
        max_nodes: HITS_MAX,
        token_budget: PAGE_BUDGET,
    });
    if (found.weak) return [];
    const words = [...wordsOf(query)];
    const saysIt = (turn: TurnHit) => {
        const own = wordsOf(turn.text ?? "");
        // By their letters, so that the short words of every sentence count for little.
        return 2 * words.filter((word) => own.has(word)).join("").length >= words.join("").length;
    };
    const own = found.replay_hits.filter((turn) => !turn.written_by && !turn.origin_site);
    return own.filter((turn) => !turn.node_ids?.includes(id) && saysIt(turn)).slice(0, SHOWN_MAX);
}

interface Props {
    id: string;
    text: string;
    /** The messages that go with the note. */
    chosen: string[];
    onChange: (chosen: string[]) => void;
}

export function AlsoSaid({ id, text, chosen, onChange }: Props) {
    const mayWrite = useMayWrite();
    const { data = [], error } = useLoad(useCallback(() => search(id, text), [id, text]));
    const turns = data.filter((turn) => mayWrite(turn.project));
    if (error) return <p class="muted">Your chats could not be searched for the same words.</p>;
    if (!turns.length) return null;
    const toggle = ({ turn_id }: TurnHit) =>
        onChange(chosen.includes(turn_id) ? chosen.filter((other) => other !== turn_id) : [...chosen, turn_id]);
    return (
        <section class="stack" aria-label="Also said">
            <p>Your chats also say it. These messages stay unless you delete them too, each with its answer.</p>
            <UndoNote projects={turns.map(({ project }) => project)} />
            <ul class="lines">
                {turns.map((turn) => (
                    <li key={turn.turn_id}>
                        <div>
                            <p class="text">{shorten(turn.text ?? "", 300)}</p>
                            <small>
                                {turn.role === "user" ? "You" : "Your assistant"} · {formatDate(turn.observed_at)}
                                {turn.project && ` · ${shortLabelOf(turn.project)}`}
                            </small>
                        </div>
                        {chosen.includes(turn.turn_id) && <span class="badge">deleted with the note</span>}
                        <button
                            type="button"
                            class={chosen.includes(turn.turn_id) ? "small" : "small danger"}
                            onClick={() => toggle(turn)}
                        >
                            {chosen.includes(turn.turn_id) ? "Keep message" : "Delete message"}
                        </button>
                    </li>
                ))}
            </ul>
        </section>
    );
}
