// A note as it was stored. Markdown would make other text of `rm tmp/*.log build/*.o`, so only fenced code and tables are rendered.
import type { ComponentChildren } from "preact";
import { highlight } from "./highlight.tsx";

const FENCE = /^ {0,3}(`{3,}|~{3,})[^`]*$/;

function cellsOf(line = ""): string[] {
    const inner = line.trim().replace(/^\||(?<!\\)\|$/g, "");
    return inner.split(/(?<!\\)\|/).map((cell) => cell.trim());
}

/** The index after the block that starts at a line, with that block. */
type Found = [number, ComponentChildren] | undefined;

function codeAt(lines: string[], start: number): Found {
    const [, fence] = FENCE.exec(lines[start] ?? "") ?? [];
    const end = fence ? lines.findIndex((line, at) => at > start && line.trim() === fence) : -1;
    if (!fence || end < 0) return undefined;
    const language = lines[start]?.trim().slice(fence.length);
    return [
        end + 1,
        <div>
            {language && <small>{language}</small>}
            <pre>
                <code>{lines.slice(start + 1, end).join("\n")}</code>
            </pre>
        </div>,
    ];
}

function tableAt(lines: string[], start: number): Found {
    const header = cellsOf(lines[start]);
    const rule = cellsOf(lines[start + 1]);
    const hasRule = rule.length === header.length && rule.every((cell) => /^:?-+:?$/.test(cell));
    if (!hasRule || !lines[start]?.includes("|")) return undefined;
    let end = start + 2;
    while (lines[end]?.includes("|")) end++;
    const rows = lines.slice(start + 2, end).map(cellsOf);
    // A pipe inside a cell would put values under the wrong column.
    if (rows.some((row) => row.length > header.length))
        return [end, <p class="text">{lines.slice(start, end).join("\n")}</p>];
    return [
        end,
        <div class="wide" role="group" aria-label="Table" tabIndex={0}>
            <table>
                <thead>
                    <tr>
                        {header.map((cell) => (
                            <th class="text">{cell}</th>
                        ))}
                    </tr>
                </thead>
                <tbody>
                    {rows.map((row) => (
                        <tr>
                            {header.map((_, at) => (
                                <td class="text">{row[at]}</td>
                            ))}
                        </tr>
                    ))}
                </tbody>
            </table>
        </div>,
    ];
}

export function NoteText({ text, matcher }: { text: string; matcher?: RegExp }) {
    const lines = text.split(/\r?\n/);
    const blocks: ComponentChildren[] = [];
    let plainFrom = 0;
    const addPlain = (end: number) => {
        const plain = lines.slice(plainFrom, end).join("\n");
        if (plain.trim()) blocks.push(<p class="text">{highlight(plain, matcher)}</p>);
    };
    for (let at = 0; at < lines.length;) {
        const [end, block] = codeAt(lines, at) ?? tableAt(lines, at) ?? [at + 1];
        if (block) {
            addPlain(at);
            blocks.push(block);
            plainFrom = end;
        }
        at = end;
    }
    addPlain(lines.length);
    return <div class="markdown">{blocks}</div>;
}
