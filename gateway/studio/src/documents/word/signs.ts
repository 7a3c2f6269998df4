// The boxes and ticks of a Word file.
import { find, valueOf } from "./xml.ts";

/** These fonts draw ticks and boxes in the place of letters. mammoth knows their other signs. */
const SIGNS: Record<string, [string, string]> = {
    Wingdings: ["\u00a8opqrxý\u00feüû", "☐☐☐☐☐☒☒☑✓✗"],
    "Wingdings 2": ["\u00a3*OPQRST", "☐☐✗✓☒☑☒☒"],
};

export function signOf(font: string | undefined, code: number): string | undefined {
    const [from = "", to = ""] = SIGNS[font ?? ""] ?? [];
    return to[from.indexOf(String.fromCharCode(code >= 0xf000 ? code - 0xf000 : code))];
}

/** The bullet of a list's level, if it says whether the item is done. */
export function tickOf(level: Element | undefined): string | undefined {
    const bullet = valueOf(find(level, "lvlText")) ?? "";
    const shown = signOf(valueOf(find(level, "rPr", "rFonts"), "ascii"), bullet.charCodeAt(0)) ?? bullet;
    return /^[☐❏❑❒□☑☒✓✔✗✘]$/.test(shown) ? shown : undefined;
}
