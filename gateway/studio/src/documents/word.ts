// The worker that reads a Word file as Markdown.
import { DOMParser } from "@xmldom/xmldom";
import mammoth from "mammoth";
import { serve } from "./converter.ts";

const TEXT_NODE = 3;
const MARKS: Record<string, string> = { strong: "**", em: "*", s: "~~" };

const childrenOf = (node: Node) => Array.from(node.childNodes);
const attributeOf = (node: Node, name: string) => (node as Element).getAttribute(name) ?? "";

/** The document's own characters stay text, wherever Markdown would take them for markup. */
const escaped = (text: string) => text.replace(/[\\`*[\]<|]|(?<![\p{L}\p{N}])_|&(?=#?\w+;)/gu, "\\$&");

function inline(node: Node): string {
    if (node.nodeType === TEXT_NODE) return escaped(node.nodeValue ?? "");
    if (node.nodeName === "br") return "\n";
    if (node.nodeName === "img") return escaped(attributeOf(node, "alt"));
    if (node.nodeName === "input") return attributeOf(node, "checked") ? "☒" : "☐";
    const text = childrenOf(node).map(inline).join("");
    const target = node.nodeName === "a" ? attributeOf(node, "href") : "";
    // The way back from a footnote.
    if (/^#\w+note-ref-/.test(target)) return "";
    if (/^(https?|mailto):[^\s<>]+$/.test(target) && target !== node.textContent) return `[${text}](<${target}>)`;
    const mark = MARKS[node.nodeName];
    if (mark) return text.replace(/\S(.*\S)?/g, `${mark}$&${mark}`);
    return ["p", "li", "td", "th"].includes(node.nodeName) || /^h\d$/.test(node.nodeName) ? `${text} ` : text;
}

const oneLine = (node: Node) => inline(node).replace(/\s+/g, " ").trim();

function table(node: Node): string {
    const groups = childrenOf(node).flatMap((child) => (child.nodeName === "tr" ? [child] : childrenOf(child)));
    const rows: string[][] = groups.map(() => []);
    for (const [at, row] of groups.entries()) {
        let column = 0;
        for (const cell of childrenOf(row)) {
            while (rows[at]?.[column] !== undefined) column++;
            const width = Number(attributeOf(cell, "colspan")) || 1;
            // Each row repeats a merged cell, because a long table is divided between rows.
            for (const covered of rows.slice(at, at + (Number(attributeOf(cell, "rowspan")) || 1))) {
                for (let step = 0; step < width; step++) covered[column + step] = step ? "" : oneLine(cell);
            }
        }
    }
    const width = Math.max(...rows.map((row) => row.length));
    const lines = rows.map(
        (row) => `| ${Array.from({ length: width }, (_, column) => row[column] ?? "").join(" | ")} |`,
    );
    return lines.toSpliced(1, 0, `|${"---|".repeat(Math.max(width, 0))}`).join("\n");
}

const isList = (node: Node) => node.nodeName === "ul" || node.nodeName === "ol";

function list(node: Node): string {
    const lines = [];
    for (const [at, item] of childrenOf(node).entries()) {
        const marker = node.nodeName === "ol" ? `${at + 1}. ` : "- ";
        const own = childrenOf(item).filter((child) => !isList(child));
        lines.push(marker + own.map(inline).join("").replace(/\s+/g, " ").trim());
        for (const nested of childrenOf(item).filter(isList))
            lines.push(list(nested).replace(/^/gm, " ".repeat(marker.length)));
    }
    return lines.join("\n");
}

function block(node: Node): string {
    const level = Number(/^h(\d)$/.exec(node.nodeName)?.[1]);
    if (level)
        return `${"#".repeat(level)} ${escaped(node.textContent ?? "")
            .replace(/\s+/g, " ")
            .trim()}`;
    if (isList(node)) return list(node);
    if (node.nodeName === "table") return table(node);
    const lines = inline(node)
        .split("\n")
        .map((line) => line.trim());
    return lines.map((line) => line.replace(/^(#|>|~~~|[-=]+$)/, "\\$&")).join("\n");
}

async function markdownOf(arrayBuffer: ArrayBuffer): Promise<string> {
    const convertImage = mammoth.images.imgElement(() => Promise.resolve({ src: "" }));
    const styleMap = ["p[style-name='Title'] => h1:fresh"];
    const { value } = await mammoth.convertToHtml(
        { arrayBuffer },
        { convertImage, styleMap, includeEmbeddedStyleMap: false },
    );
    const body = new DOMParser().parseFromString(`<body>${value}</body>`, "text/xml").documentElement;
    return childrenOf(body).map(block).join("\n\n");
}

serve(
    markdownOf,
    () => "It is damaged, needs a password, or is no Word file. Open it in Word and save a copy as .docx.",
);
