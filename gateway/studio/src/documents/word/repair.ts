// Rewrites a Word file before mammoth reads it, by the rules of the command line's converter (lib/convert/src/repair/word.rs).
import { DOMParser, XMLSerializer } from "@xmldom/xmldom";
import JSZip from "jszip";
import { Numbers } from "./numbers.ts";
import { signOf } from "./signs.ts";
import {
    ancestor,
    create,
    createRun,
    descendants,
    elementsIn,
    find,
    isOn,
    remove,
    Styles,
    valueOf,
    wordsOf,
} from "./xml.ts";

const SHIFTED: Record<string, string> = { superscript: "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻⁼", subscript: "₀₁₂₃₄₅₆₇₈₉₊₋₋₌" };
const PAGE_FIELD = /^\s*(PAGE|NUMPAGES|SECTIONPAGES)\b/i;

/** Returns whether it had hidden text. */
function repairRun(run: Element, styles: Styles): boolean {
    const property = (name: string) =>
        find(run, "rPr", name) ??
        styles.property(find(run, "rPr", "rStyle"), "rPr", name) ??
        styles.property(find(ancestor(run, "p"), "pPr", "pStyle"), "rPr", name) ??
        styles.property(find(ancestor(run, "tbl"), "tblPr", "tblStyle"), "rPr", name);
    if (isOn(property("vanish"))) {
        const hasText = !!wordsOf(run).trim();
        // A field needs all its marks, even if one is hidden.
        for (const child of elementsIn(run)) if (!["fldChar", "instrText"].includes(child.localName)) remove(child);
        return hasText;
    }
    const shifted = SHIFTED[valueOf(property("vertAlign")) ?? ""] ?? "";
    const font = valueOf(property("rFonts"), "ascii");
    const shown = (one: string) => signOf(font, one.charCodeAt(0)) ?? shifted["0123456789+-−=".indexOf(one)] ?? one;
    for (const child of elementsIn(run)) {
        let text;
        if (child.localName === "t") text = Array.from(child.textContent, shown).join("");
        if (child.localName === "noBreakHyphen") text = "-";
        if (child.localName === "sym")
            text = signOf(valueOf(child, "font"), parseInt(valueOf(child, "char") ?? "", 16));
        if (child.localName === "ruby") text = wordsOf(find(child, "rubyBase") ?? child);
        if (text !== undefined) run.replaceChild(create(run, "t", text), child);
    }
    // mammoth sees only a run's own strike.
    const strike = [property("strike"), property("dstrike")].find(isOn);
    if (strike && !isOn(find(run, "rPr", "strike"))) {
        const properties = find(run, "rPr") ?? run.insertBefore(create(run, "rPr", ""), run.firstChild);
        properties.insertBefore(create(run, "strike", ""), properties.firstChild);
    }
    const choices = find(run, "fldChar", "ffData", "ddList");
    const chosen = descendants(choices, "listEntry")[Number(valueOf(find(choices, "result")) ?? 0)];
    if (chosen) run.parentNode?.insertBefore(createRun(run, valueOf(chosen) ?? ""), run);
    return false;
}

/** Returns the number of hidden runs and rows. */
function repairPart(root: Element, styles: Styles): number {
    let hidden = 0;
    for (const row of descendants(root, "tr")) {
        const isHidden = isOn(find(row, "trPr", "hidden"));
        if (isHidden || find(row, "trPr", "del")) remove(row);
        hidden += Number(isHidden);
    }
    for (const moved of descendants(root, "moveFrom")) if (elementsIn(moved).length) remove(moved);
    for (const run of descendants(root, "r")) hidden += Number(repairRun(run, styles));
    return hidden;
}

/** The pieces between a header's tabs, without those that only number the page. */
function headerText(root: Element): string {
    let text = "";
    let isInPageNumber = false;
    for (const node of descendants(root, "*").filter((one) => !ancestor(one, "Fallback"))) {
        const field = node.localName === "instrText" ? node.textContent : (valueOf(node, "instr") ?? "");
        const isNumber = isInPageNumber || PAGE_FIELD.test(valueOf(ancestor(node, "fldSimple"), "instr") ?? "");
        if (PAGE_FIELD.test(field)) text += "\f";
        if (node.localName === "instrText") isInPageNumber ||= PAGE_FIELD.test(field);
        if (valueOf(node, "fldCharType") === "end") isInPageNumber = false;
        if (["p", "tab", "ptab", "br"].includes(node.localName)) text += "\n";
        if (node.localName === "t" && !isNumber) text += node.textContent;
        if (node.localName === "textpath") text += `\n${valueOf(node, "string") ?? ""}\n`;
    }
    const pieces = [];
    for (const piece of text.split("\n")) {
        const words = piece.split(/\s/).filter((word) => /[\p{L}\p{N}]/u.test(word)).length;
        const isNumbering = piece.includes("\f") && words <= 2 && !/\p{N}/u.test(piece);
        if (words && !isNumbering) pieces.push(piece.replaceAll("\f", "").trim());
    }
    return pieces.join(" · ");
}

function warnOfUnread(root: Element, warnings: Set<string>): void {
    const isArrow = (end: Element) => !["none", undefined].includes(valueOf(end, "type"));
    const hasArrow =
        [...descendants(root, "headEnd"), ...descendants(root, "tailEnd")].some(isArrow) ||
        descendants(root, "stroke").some((stroke) => valueOf(stroke, "endarrow"));
    if (hasArrow)
        warnings.add(
            "It has a drawing whose arrows, marks and places were not read, so its text may be in another order.",
        );
    if (descendants(root, "relIds").length)
        warnings.add("It has a SmartArt diagram, whose text only `waggle import --documents` reads.");
    if (descendants(root, "altChunk").length)
        warnings.add("It has another file inside it, whose text was not read. Save it again in Word.");
}

export interface Repaired {
    file: ArrayBuffer;
    /** Runs, rows and comments. */
    hidden: number;
    /** What has text or meaning that is not read. */
    warnings: Set<string>;
}

export async function repair(bytes: ArrayBuffer): Promise<Repaired> {
    const archive = await JSZip.loadAsync(bytes);
    const read = async (name: string) => {
        const text = await archive.file(name)?.async("string");
        return text
            ? new DOMParser().parseFromString(text.replace(/^\ufeff/, ""), "text/xml").documentElement
            : undefined;
    };
    const links = async (folder: string, file: string) =>
        elementsIn(await read(`${folder}_rels/${file}.rels`)).map((link) => ({
            id: valueOf(link, "Id"),
            kind: valueOf(link, "Type")?.split("/").at(-1),
            part: decodeURI(
                new URL(
                    valueOf(link, "TargetMode") ? "" : (valueOf(link, "Target") ?? ""),
                    `file:///${folder}`,
                ).pathname.slice(1),
            ),
        }));
    const main = (await links("", "")).find(({ kind }) => kind === "officeDocument")?.part ?? "word/document.xml";
    const folder = main.replace(/[^/]*$/, "");
    const related = await links(folder, main.slice(folder.length));
    const partOf = (kind: string) => related.find((link) => link.kind === kind)?.part ?? `${folder}${kind}.xml`;
    const styles = new Styles(await read(partOf("styles")));
    const numbers = new Numbers(await read(partOf("numbering")), styles);
    const hasEvenPages = isOn(find(await read(partOf("settings")), "evenAndOddHeaders"));
    let hidden = descendants(await read(partOf("comments")), "comment").length;
    const warnings = new Set<string>();
    for (const name of [main, partOf("footnotes"), partOf("endnotes")]) {
        const root = await read(name);
        if (!root) continue;
        hidden += repairPart(root, styles);
        warnOfUnread(root, warnings);
        for (const field of descendants(root, "fldSimple")) {
            for (const child of elementsIn(field)) field.parentNode?.insertBefore(child, field);
            remove(field);
        }
        for (const paragraph of descendants(root, "p").filter((one) => !ancestor(one, "Fallback"))) {
            const hasText = !!wordsOf(paragraph).trim();
            const number = hasText || !find(paragraph, "pPr", "rPr", "del") ? numbers.next(paragraph) : undefined;
            if (number && hasText) paragraph.insertBefore(createRun(paragraph, `${number} `), paragraph.firstChild);
        }
        const lines = new Set<string>();
        for (const label of ["header", "footer"]) {
            for (const reference of descendants(root, `${label}Reference`)) {
                const isPrinted: Record<string, boolean> = {
                    first: isOn(find(reference.parentNode ?? root, "titlePg")),
                    even: hasEvenPages,
                };
                const part = await read(related.find(({ id }) => id === valueOf(reference, "id"))?.part ?? "");
                if (!part || isPrinted[valueOf(reference, "type") ?? ""] === false) continue;
                hidden += repairPart(part, styles);
                const text = headerText(part);
                if (text) lines.add(`Page ${label}: ${text}`);
            }
        }
        const body = find(root, "body");
        for (const line of [...lines].toReversed())
            body?.insertBefore(create(body, "p", createRun(body, line)), body.firstChild);
        archive.file(name, new XMLSerializer().serializeToString(root));
    }
    return { file: await archive.generateAsync({ type: "arraybuffer" }), hidden, warnings };
}
