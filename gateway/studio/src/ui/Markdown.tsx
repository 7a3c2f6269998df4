// Renders Markdown as elements, never as HTML. Markup and images stay text, and only web links are followed.
import { Lexer, type MarkedToken, type Token } from "marked";
import { createContext, type ComponentChildren } from "preact";
import { useContext, useMemo } from "preact/hooks";
import { highlight } from "./highlight.tsx";

/** Parsing is not linear in the worst case. */
const CHARS_MAX = 20_000;
const DEPTH_MAX = 12;

/** Gives the address in Studio for a link to another page of a source, if there is such a page. */
export const PageLinks = createContext<(address: string) => string | undefined>(() => undefined);

/** A link that leads to no stored page stays a part of its sentence. */
function PageLink({ address, children }: { address: string; children: ComponentChildren }) {
    const target = useContext(PageLinks)(address);
    return target ? <a href={target}>{children}</a> : <span title={address}>{children}</span>;
}

export function parse(text: string): Token[] | undefined {
    try {
        return text.length > CHARS_MAX ? undefined : Lexer.lex(text, { gfm: true, breaks: true });
    } catch {
        return undefined;
    }
}

export function Markdown({ text }: { text: string }) {
    const tokens = useMemo(() => parse(text), [text]);
    return tokens ? <Blocks tokens={tokens} /> : <p class="text">{text}</p>;
}

export function Blocks({ tokens, matcher }: { tokens: Token[]; matcher?: RegExp }) {
    return <div class="markdown">{render(tokens, 0, matcher)}</div>;
}

function render(tokens: Token[], depth: number, matcher?: RegExp): ComponentChildren {
    return tokens.map((token) => (depth > DEPTH_MAX ? token.raw : element(token as MarkedToken, depth, matcher)));
}

function element(token: MarkedToken, depth: number, matcher?: RegExp): ComponentChildren {
    const inner = (parent: { tokens?: Token[] }) => render(parent.tokens ?? [], depth + 1, matcher);
    switch (token.type) {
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
        case "table":
            return (
                <table>
                    <thead>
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
        default:
            // A converter parts the lines of a cell with this.
            if (token.raw === "<br>") return <br />;
            return <span class="text">{token.raw}</span>;
    }
}
