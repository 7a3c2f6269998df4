// The part of a message that matches a query, in whole Markdown blocks.
import type { MarkedToken, Token } from "marked";
import { useMemo } from "preact/hooks";
import { Blocks, parse } from "../ui/Markdown.tsx";

/** Further blocks are shown while they fit into this. */
const CHARS = 280;
/** A single block may be this long before it is cut between sentences or lines. */
const BLOCK_CHARS_MAX = 2 * CHARS;

/** Each item of a list is a block. */
function blocksOf(text: string): Token[] {
    const tokens = (parse(text) ?? [{ type: "text", raw: text, text }]) as MarkedToken[];
    return tokens.flatMap((token): Token[] => {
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

function LongBlock({ block, matcher }: { block: Token; matcher?: RegExp }) {
    if (block.type === "table") {
        const table = block as MarkedToken & { type: "table" };
        const rows = table.rows.map((row) => row.map(({ text }) => text).join(" "));
        return (
            <Blocks tokens={[{ ...table, rows: table.rows.slice(...bestRange(rows, matcher)) }]} matcher={matcher} />
        );
    }
    const isCode = block.type === "code";
    const text = isCode ? (block as MarkedToken & { type: "code" }).text : block.raw;
    const parts = isCode ? text.split(/(?<=\n)/) : [...sentences.segment(text)].map(({ segment }) => segment);
    const shown = parts.slice(...bestRange(parts, matcher)).join("");
    if (isCode) return <Blocks tokens={[{ type: "code", raw: shown, text: shown }]} matcher={matcher} />;
    return <Blocks tokens={parse(shown) ?? [{ type: "text", raw: shown, text: shown }]} matcher={matcher} />;
}

export function Excerpt({ text, matcher }: { text: string; matcher?: RegExp }) {
    const blocks = useMemo(() => blocksOf(text), [text]);
    const [start, end] = bestRange(
        blocks.map(({ raw }) => raw),
        matcher,
    );
    const long = blocks.slice(start, end).find(({ raw }) => raw.length > BLOCK_CHARS_MAX);
    return (
        <div class="passage">
            {long ? (
                <LongBlock block={long} matcher={matcher} />
            ) : (
                <Blocks tokens={blocks.slice(start, end)} matcher={matcher} />
            )}
        </div>
    );
}
