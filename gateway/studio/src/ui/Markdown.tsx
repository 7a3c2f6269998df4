// Renders Markdown as elements, never as HTML. Markup and images stay text, and only web links are followed.
import { decodeHTMLStrict } from "entities/decode";
import { Lexer, Marked, type MarkedToken, type Token, type Tokens } from "marked";
import { createContext, type ComponentChildren } from "preact";
import { useContext } from "preact/hooks";
import { highlight } from "./highlight.tsx";

/** Parsing is not linear in the worst case. */
const CHARS_MAX = 20_000;
const DEPTH_MAX = 12;
const COLUMN_CHARS_MAX = 40;
/** A cell's padding, and its letters that are wider than a digit. */
const COLUMN_MARGIN_CHARS = 4;

/** Gives the address in Studio for a link to another page of a source, if there is such a page. */
export const PageLinks = createContext<(address: string) => string | undefined>(() => undefined);

/** A link that leads to no stored page stays a part of its sentence. */
function PageLink({ address, children }: { address: string; children: ComponentChildren }) {
    const target = useContext(PageLinks)(address);
    return target ? <a href={target}>{children}</a> : <span title={address}>{children}</span>;
}

/** Marked knows no footnotes, and would take one of a single word for the address of a link. */
const markdown = new Marked({
    gfm: true,
    extensions: [
        {
            name: "footnote",
            level: "block",
            tokenizer(source) {
                const [raw, label = "", text = ""] = /^\[\^([^\]\s]+)\]: ?(.*)(?:\n|$)/.exec(source) ?? [];
                return raw ? { type: "footnote", raw, label, tokens: this.lexer.inline(text) } : undefined;
            },
        },
        {
            name: "footnoteMark",
            level: "inline",
            start: (source) => source.indexOf("[^"),
            tokenizer(source) {
                const [raw, label = ""] = /^\[\^([^\]\s]+)\]/.exec(source) ?? [];
                return raw ? { type: "footnoteMark", raw, label } : undefined;
            },
        },
    ],
});

/** A table that several sections share. Each repeats the header. */
type Table = Tokens.Table & { widths?: number[]; isContinued?: boolean };

const headerOf = ({ header }: Table) => header.map(({ text }) => text).join("|");

function measure(table: Table, widths: number[]): void {
    table.widths = widths;
    for (const row of [table.header, ...table.rows]) {
        for (const [column, { text }] of row.entries()) {
            widths[column] = Math.max(widths[column] ?? 0, Math.min(text.length, COLUMN_CHARS_MAX));
        }
    }
}

/** The server divides a long list or table, and a reader must see one. */
function carryOver(before: Token[], after: Token[]): void {
    const last = before.findLast(({ type }) => type !== "space") as MarkedToken | undefined;
    const first = after.find(({ type }) => type !== "space") as MarkedToken | undefined;
    if (last?.type === "list" && first?.type === "list" && last.ordered && first.ordered) {
        first.start = (last.start || 1) + last.items.length;
    }
    if (last?.type === "table" && first?.type === "table" && headerOf(last) === headerOf(first)) {
        const widths = (last as Table).widths ?? [];
        measure(last, widths);
        measure(first, widths);
        (first as Table).isContinued = true;
    }
}

/** The tokens of consecutive sections. A converter writes `&amp;` only where its file shows that, so its text has no entities. */
export function parse(texts: string[], hasEntities: boolean): Token[][] | undefined {
    if (texts.some((text) => text.length > CHARS_MAX)) return undefined;
    // A converter parts lines only where its file does.
    const lexer = () => new Lexer({ ...markdown.defaults, breaks: !hasEntities });
    try {
        const links = {};
        for (const text of texts.filter((one) => one.includes("]:"))) Object.assign(links, lexer().lex(text).links);
        const sections: Token[][] = [];
        for (const text of texts) {
            const own = lexer();
            Object.assign(own.tokens.links, links);
            const tokens = own.lex(text);
            if (hasEntities) void markdown.walkTokens(tokens, decodeEntities);
            carryOver(sections.at(-1) ?? [], tokens);
            sections.push(tokens);
        }
        return sections;
    } catch {
        return undefined;
    }
}

function decodeEntities(token: Token): void {
    if (token.type === "text") token.text = decodeHTMLStrict(token.text as string);
}

export function Blocks({ tokens, matcher }: { tokens: Token[]; matcher?: RegExp }) {
    return <div class="markdown">{render(tokens, 0, matcher)}</div>;
}

function render(tokens: Token[], depth: number, matcher?: RegExp): ComponentChildren {
    return tokens.map((token) => (depth > DEPTH_MAX ? token.raw : element(token as MarkedToken, depth, matcher)));
}

function element(token: MarkedToken, depth: number, matcher?: RegExp): ComponentChildren {
    const inner = (parent: { tokens?: Token[] }) => render(parent.tokens ?? [], depth + 1, matcher);
    const note = token as { type: string; label?: string; tokens?: Token[] };
    if (note.type === "footnoteMark") return <sup>{note.label}</sup>;
    if (note.type === "footnote") {
        return (
            <p class="muted">
                <sup>{note.label}</sup> {inner(note)}
            </p>
        );
    }
    switch (token.type) {
        case "checkbox":
            return token.checked ? "☒ " : "☐ ";
        case "image":
            return (
                <span class="muted" title={token.href}>
                    (picture{token.text && `: ${token.text}`})
                </span>
            );
        case "def":
        case "space":
            return null;
        case "br":
            return <br />;
        case "hr":
            return <hr />;
        case "paragraph":
            return <p>{inner(token)}</p>;
        case "heading":
            return (
                <p>
                    <strong>{inner(token)}</strong>
                </p>
            );
        case "strong":
            return <strong>{inner(token)}</strong>;
        case "em":
            return <em>{inner(token)}</em>;
        case "del":
            return <del>{inner(token)}</del>;
        case "blockquote":
            return <blockquote>{inner(token)}</blockquote>;
        case "codespan":
            return <code>{highlight(token.text, matcher)}</code>;
        case "code":
            return (
                <pre>
                    <code>{highlight(token.text, matcher)}</code>
                </pre>
            );
        case "escape":
            return token.text;
        case "text":
            return token.tokens ? inner(token) : highlight(token.text, matcher);
        case "link":
            if (/^(mailto:|[^:]*$)/i.test(token.href) && token.text)
                return <PageLink address={token.href}>{inner(token)}</PageLink>;
            if (!/^https?:\/\//i.test(token.href)) return token.raw;
            return (
                <a href={token.href} title={token.href} target="_blank" rel="noopener noreferrer">
                    {inner(token)}
                </a>
            );
        case "list": {
            const items = token.items.map((item) => <li>{inner(item)}</li>);
            return token.ordered ? <ol start={token.start || 1}>{items}</ol> : <ul>{items}</ul>;
        }
        case "table": {
            const { widths, isContinued } = token as Table;
            return (
                <table class={widths && "divided"}>
                    {widths && (
                        <colgroup>
                            {widths.map((chars) => (
                                <col style={{ width: `${chars + COLUMN_MARGIN_CHARS}ch` }} />
                            ))}
                        </colgroup>
                    )}
                    <thead hidden={isContinued === true || token.header.every(({ text }) => !text)}>
                        <tr>
                            {token.header.map((cell) => (
                                <th>{inner(cell)}</th>
                            ))}
                        </tr>
                    </thead>
                    <tbody>
                        {token.rows.map((row) => (
                            <tr>
                                {row.map((cell) => (
                                    <td>{inner(cell)}</td>
                                ))}
                            </tr>
                        ))}
                    </tbody>
                </table>
            );
        }
        default:
            // A converter parts the lines of a cell with this.
            if (token.raw === "<br>") return <br />;
            return <span class="text">{token.raw}</span>;
    }
}
