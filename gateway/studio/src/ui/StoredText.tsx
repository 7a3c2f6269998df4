// Shows a note, a message, an excerpt or a section as it was stored.
import { highlight } from "./highlight.tsx";
import { Blocks, parse } from "./Markdown.tsx";
import { NoteText } from "./NoteText.tsx";
import type { Token } from "marked";

/** `path` is that of a section's page. A note or a message has none. */
export function syntaxOf(path?: string): "note" | "markdown" | "converted" | "columns" | "plain" {
    if (path === undefined) return "note";
    if (/\.(md|markdown|mdx)$/i.test(path)) return "markdown";
    if (/\.(docx|odt|pptx|xlsx|csv|html?|vtt)$/i.test(path)) return "converted";
    return /\.pdf$/i.test(path) ? "columns" : "plain";
}

/** The tokens of each section of a page, if that is Markdown. */
export function parseSections(path: string | undefined, texts: string[]): Token[][] | undefined {
    const syntax = syntaxOf(path);
    return syntax === "markdown" || syntax === "converted" ? parse(texts, syntax === "markdown") : undefined;
}

interface Props {
    text: string;
    path?: string;
    /** From `parseSections`, where the text continues other sections or is only a part of one. */
    tokens?: Token[];
    matcher?: RegExp;
}

export function StoredText({ text, path, tokens = parseSections(path, [text])?.[0], matcher }: Props) {
    if (tokens) return <Blocks tokens={tokens} matcher={matcher} />;
    const syntax = syntaxOf(path);
    if (syntax === "note") return <NoteText text={text} matcher={matcher} />;
    if (syntax !== "columns" || !text.includes("   ")) return <p class="text">{highlight(text, matcher)}</p>;
    return (
        <pre class="printed" role="group" aria-label="Columns" tabIndex={0}>
            {highlight(text, matcher)}
        </pre>
    );
}
