// Reads a Word file as Markdown.
import { DOMParser } from "@xmldom/xmldom";
import mammoth from "mammoth";
import type { Text } from "../converter.ts";
import type { Cell } from "../header.ts";
import { asLine, BREAK_IN_CELL, escaped, table } from "../markdown.ts";
import { repair } from "./repair.ts";

const TEXT_NODE = 3;
const MARKS: Record<string, string> = { strong: "**", em: "*", s: "~~" };
/** As many as HTML allows. */
const SPAN_MAX = 1_000;

const childrenOf = (node: Node) => Array.from(node.childNodes);
const attributeOf = (node: Node, name: string) => (node as Element).getAttribute(name) ?? "";

function inline(node: Node): string {
    if (node.nodeType === TEXT_NODE) return escaped(node.nodeValue ?? "");
    if (node.nodeName === "br") return "\n";
    if (node.nodeName === "img") return attributeOf(node, "alt") && ` (picture: ${escaped(attributeOf(node, "alt"))}) `;
    if (node.nodeName === "input") return attributeOf(node, "checked") ? "☒" : "☐";
    const text = childrenOf(node).map(inline).join("");
    const target = node.nodeName === "a" ? attributeOf(node, "href") : "";
    // The way back from a footnote.
    if (/^#\w+note-ref-/.test(target)) return "";
    if (/^(https?|mailto):[^\s<>]+$/.test(target) && target !== node.textContent) return `[${text}](<${target}>)`;
    const mark = MARKS[node.nodeName];
    if (mark) return text.replace(/\S(.*\S)?/g, `${mark}$&${mark}`);
    if (["td", "th"].includes(node.nodeName)) return `${text.trim()} · `;
    return /^(p|li|tr|h\d)$/.test(node.nodeName) ? `${text}\n` : text;
}

const linesOf = (nodes: Node[]) =>
    nodes
        .map(inline)
        .join("")
        .split("\n")
        .map((line) => line.replace(/\s+/g, " ").trim())
        .filter(Boolean);

function grid(node: Node): Cell[][] {
    const groups = childrenOf(node).flatMap((child) => (child.nodeName === "tr" ? [child] : childrenOf(child)));
    const rows: Cell[][] = groups.map(() => []);
    for (const [at, row] of groups.entries()) {
        let column = 0;
        for (const element of childrenOf(row)) {
            while (rows[at]?.[column]) column++;
            const width = Math.min(Number(attributeOf(element, "colspan")) || 1, SPAN_MAX);
            const cell = { text: linesOf(childrenOf(element)).join(BREAK_IN_CELL) };
            for (const covered of rows.slice(at, at + (Number(attributeOf(element, "rowspan")) || 1))) {
                for (let step = 0; step < width; step++) covered[column + step] = cell;
            }
        }
    }
    return rows;
}

const isList = (node: Node) => node.nodeName === "ul" || node.nodeName === "ol";

/** The repair has put each number into its item's text. `outer` is the indentation of the item around the list. */
function list(node: Node, outer = ""): string[] {
    const lines = [];
    for (const item of childrenOf(node)) {
        const text = linesOf(childrenOf(item).filter((child) => !isList(child))).join(" ");
        const number = node.nodeName === "ol" ? /^\d+\. /.exec(text)?.[0] : undefined;
        if (text) lines.push(outer + (number ? text : `- ${text}`));
        const indent = text ? " ".repeat(number?.length ?? 2) : "";
        for (const nested of childrenOf(item).filter(isList)) lines.push(...list(nested, outer + indent));
    }
    return lines;
}

function block(node: Node, warnings: Set<string>): string {
    const level = Number(/^h(\d)$/.exec(node.nodeName)?.[1]);
    if (level)
        return `${"#".repeat(level)} ${linesOf([node])
            .join(" ")
            .replace(/(?<!\\)\*/g, "")}`;
    if (isList(node)) return list(node).join("\n");
    if (node.nodeName === "table") return table(grid(node), warnings);
    return linesOf([node]).map(asLine).join("\n");
}

export async function readWord(bytes: ArrayBuffer): Promise<Text> {
    const { file, hidden, warnings } = await repair(bytes);
    const convertImage = mammoth.images.imgElement(() => Promise.resolve({ src: "" }));
    const styleMap = ["p[style-name='Title'] => h1:fresh"];
    // The library takes the first in a browser, and the second under Node.js.
    const input = { arrayBuffer: file, buffer: file };
    const { value } = await mammoth.convertToHtml(input, { convertImage, styleMap, includeEmbeddedStyleMap: false });
    const body = new DOMParser().parseFromString(`<body>${value}</body>`, "text/xml").documentElement;
    const blocks = childrenOf(body).map((node) => block(node, warnings));
    const text = `${blocks.filter(Boolean).join("\n\n")}\n`;
    if (hidden)
        warnings.add(`Hidden text and comments were left out, in ${hidden} ${hidden > 1 ? "places" : "place"}.`);
    return { text, warnings: [...warnings] };
}
