// Counts a Word file's numbered paragraphs, so that clause 2.1 has its number.
import { tickOf } from "./signs.ts";
import { descendants, elementsIn, find, type Styles, valueOf } from "./xml.ts";

const LEVELS = 9;
const ROMAN = Object.entries({
    m: 1000,
    cm: 900,
    d: 500,
    cd: 400,
    c: 100,
    xc: 90,
    l: 50,
    xl: 40,
    x: 10,
    ix: 9,
    v: 5,
    iv: 4,
    i: 1,
});

function written(count: number, format = ""): string {
    if (format === "decimalZero") return String(count).padStart(2, "0");
    if (count < 1 || count > 3999 || !/^(lower|upper)/.test(format)) return String(count);
    let text = String.fromCharCode(97 + ((count - 1) % 26)).repeat(Math.ceil(count / 26));
    if (format.endsWith("Roman")) {
        text = "";
        let rest = count;
        for (const [letters, value] of ROMAN) {
            text += letters.repeat(Math.floor(rest / value));
            rest %= value;
        }
    }
    return format.startsWith("upper") ? text.toUpperCase() : text;
}

export class Numbers {
    /** Lists with the same definition continue each other. */
    private readonly counts = new Map<Element, (number | undefined)[]>();
    private readonly restarted = new Set<Element>();
    private readonly definitions: Element[];
    private readonly styles: Styles;

    constructor(part: Element | undefined, styles: Styles) {
        this.definitions = elementsIn(part);
        this.styles = styles;
    }

    private definition(name: string, attribute: string, id: string | undefined): Element | undefined {
        return this.definitions.find((one) => one.localName === name && valueOf(one, attribute) === id);
    }

    /** Counts a paragraph, and returns its number as it is printed, or its bullet if that is a box or a tick. */
    next(paragraph: Element): string | undefined {
        const style = find(paragraph, "pPr", "pStyle");
        const setting = (name: string) =>
            valueOf(find(paragraph, "pPr", "numPr", name) ?? this.styles.property(style, "pPr", "numPr", name));
        const list = this.definition("num", "numId", setting("numId"));
        const abstract = this.definition("abstractNum", "abstractNumId", valueOf(find(list, "abstractNumId")));
        const depth = Number(setting("ilvl") ?? 0);
        if (!list || !abstract || !(depth >= 0 && depth < LEVELS)) return undefined;
        const levels = [...descendants(list, "lvl"), ...descendants(abstract, "lvl")];
        const levelAt = (at: number) => levels.find((level) => valueOf(level, "ilvl") === String(at));
        const formatAt = (at: number) => valueOf(find(levelAt(at), "numFmt"));
        const startAt = (at: number) => Number(valueOf(find(levelAt(at), "start")) ?? 1);
        if (formatAt(depth) === "bullet") return tickOf(levelAt(depth));
        if (["none", undefined].includes(formatAt(depth))) return undefined;
        const counts = (this.counts.get(abstract) ?? []).slice(0, depth + 1);
        const override = elementsIn(list).find((one) => valueOf(one, "ilvl") === String(depth));
        const restart = find(override, "startOverride");
        const previous = counts[depth];
        counts[depth] = previous === undefined ? startAt(depth) : previous + 1;
        if (restart && !this.restarted.has(restart)) {
            this.restarted.add(restart);
            counts[depth] = Number(valueOf(restart));
        }
        this.counts.set(abstract, counts);
        const isLegal = !!find(levelAt(depth), "isLgl");
        return valueOf(find(levelAt(depth), "lvlText"))?.replace(/%(\d)/g, (_, digit: string) => {
            const at = Number(digit) - 1;
            return written(counts[at] ?? startAt(at), isLegal ? "" : formatAt(at));
        });
    }
}
