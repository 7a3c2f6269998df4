// The part of a message that matches a query, in whole sentences, lines or Markdown blocks.
import type { MarkedToken, Token } from "marked";
import { useMemo } from "preact/hooks";
import { parseSections, StoredText, syntaxOf } from "../ui/StoredText.tsx";

/** Further blocks are shown while they fit into this. */
const CHARS = 280;
/** A single block may be this long before it is cut between sentences or lines. */
const BLOCK_CHARS_MAX = 2 * CHARS;

/** Each item of a list is a block. */
function blocksOf(tokens: Token[]): Token[] {
    return (tokens as MarkedToken[]).flatMap((token): Token[] => {
        if (token.type === "space") return [];
        if (token.type !== "list") return [token];
        return token.items.map((item, at) => ({
            ...token,
            raw: item.raw,
            items: [item],
            start: (token.start || 1) + at,
        }));
    });
}

/** The range that starts with the part that has the most different matches, and fits. */
function bestRange(parts: string[], matcher?: RegExp): [number, number] {
    const scores = parts.map((part) => new Set(matcher && part.toLowerCase().match(matcher)).size);
    const start = scores.reduce((best, score, at) => (score > (scores[best] ?? 0) ? at : best), 0);
    let [end, length] = [start + 1, parts[start]?.length ?? 0];
    while (end < parts.length && (length += parts[end]?.length ?? 0) <= CHARS) end++;
    return [start, end];
}

const sentences = new Intl.Segmenter(undefined, { granularity: "sentence" });

function bestPart(text: string, byLines: boolean, matcher?: RegExp): string {
    const parts = byLines ? text.split(/(?<=\n)/) : [...sentences.segment(text)].map(({ segment }) => segment);
    return parts
        .slice(...bestRange(parts, matcher))
        .join("")
        .trimEnd();
}

function bestBlocks(path: string | undefined, text: string, matcher?: RegExp): Token[] | undefined {
    const tokens = parseSections(path, [text])?.[0];
    if (!tokens) return undefined;
    const blocks = blocksOf(tokens);
    const best = blocks.slice(
        ...bestRange(
            blocks.map(({ raw }) => raw),
            matcher,
        ),
    );
    const long = best.find(({ raw }) => raw.length > BLOCK_CHARS_MAX) as MarkedToken | undefined;
    if (!long) return best;
    if (long.type === "table") {
        const rows = long.rows.map((row) => row.map((cell) => cell.text).join(" "));
        return [{ ...long, rows: long.rows.slice(...bestRange(rows, matcher)) }];
    }
    if (long.type === "code") return [{ ...long, text: bestPart(long.text, true, matcher) }];
    return parseSections(path, [bestPart(long.raw, false, matcher)])?.[0];
}

/** `path` is that of a section's page. */
export function Excerpt({ text, path, matcher }: { text: string; path?: string; matcher?: RegExp }) {
    const shown = useMemo(() => {
        const tokens = bestBlocks(path, text, matcher);
        const isWhole = !!tokens || text.length <= CHARS;
        return { tokens, text: isWhole ? text : bestPart(text, syntaxOf(path) === "columns", matcher) };
    }, [text, path, matcher]);
    return (
        <div class="passage">
            <StoredText {...shown} path={path} matcher={matcher} />
        </div>
    );
}
