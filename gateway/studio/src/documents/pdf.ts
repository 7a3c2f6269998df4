// The worker that reads a PDF's text, with a form feed after each page.
import { getDocument, PasswordResponses, type PDFPageProxy, Util } from "pdfjs-dist/legacy/build/pdf.mjs";
// This lets the library parse in this thread, instead of starting another worker.
import "pdfjs-dist/legacy/build/pdf.worker.mjs";
import { serve, type Text } from "./converter.ts";
import { layOut, type Piece } from "./layout.ts";

class Unsupported extends Error {}

const wanted = new Set<string>();

/** Nothing is fetched. Fonts only draw, but without a character map some text would be missing unnoticed. */
class NoData {
    fetch({ kind }: { kind: string }): Promise<never> {
        wanted.add(kind);
        return Promise.reject(new Unsupported(kind));
    }
}

interface Field {
    fieldType?: string;
    fieldValue?: unknown;
    exportValue?: unknown;
    buttonValue?: unknown;
    checkBox?: boolean;
    radioButton?: boolean;
    hidden?: boolean;
    password?: boolean;
    rect: [number, number, number, number];
}

/** Pages that a warning names. */
const NAMED_MAX = 20;
const FIELD_SIZE = 10;

/** What somebody has entered in a form. */
function shownIn(field: Field): string {
    if (field.hidden || field.password) return "";
    if (field.checkBox || field.radioButton)
        return field.fieldValue === (field.exportValue ?? field.buttonValue) ? "☒" : "☐";
    return ["Tx", "Ch"].includes(field.fieldType ?? "") ? [field.fieldValue].flat().join(" ") : "";
}

async function piecesOf(page: PDFPageProxy): Promise<Piece[]> {
    const { transform } = page.getViewport({ scale: 1 });
    const pieces: Piece[] = [];
    const add = (written: string, matrix: number[], width: number) => {
        const [, , slant = 0, height = 0, x = 0, y = 0] = Util.transform(transform, matrix) as number[];
        // Ligatures and Arabic's letter shapes, which no search has.
        const text = written.replace(/[\ufb00-\ufdff\ufe70-\ufefc]/g, (shape) => shape.normalize("NFKC"));
        if (text.trim()) pieces.push({ text, x, y, width, size: Math.hypot(slant, height) || 1 });
    };
    for (const item of (await page.getTextContent()).items) {
        if ("str" in item) add(item.str, item.transform as number[], item.width);
    }
    for (const field of (await page.getAnnotations()) as Field[]) {
        const [left, bottom, right] = field.rect;
        add(shownIn(field), [FIELD_SIZE, 0, 0, FIELD_SIZE, left, bottom + FIELD_SIZE / 4], right - left);
    }
    return pieces;
}

function named(pages: number[]): string {
    const more = pages.length > NAMED_MAX ? ` and ${pages.length - NAMED_MAX} more` : "";
    return `${pages.length > 1 ? "pages" : "page"} ${pages.slice(0, NAMED_MAX).join(", ")}${more}`;
}

async function textOf(data: ArrayBuffer): Promise<Text> {
    const options = { data, BinaryDataFactory: NoData, useWorkerFetch: false, disableFontFace: true, verbosity: 0 };
    const file = await getDocument(options).promise;
    let text = "";
    const blank = [];
    const prose = [];
    const doubtful = [];
    for (let number = 1; number <= file.numPages; number++) {
        const page = await file.getPage(number);
        const laidOut = layOut(await piecesOf(page));
        if (!laidOut.text) blank.push(number);
        if (laidOut.isProse) prose.push(number);
        if (laidOut.isDoubtful) doubtful.push(number);
        text += `${laidOut.text}\n\f`;
        page.cleanup();
    }
    if (wanted.has("cMapUrl")) throw new Unsupported();
    const warnings = [];
    if (blank.length) warnings.push(`It has no text on ${named(blank)}, which may be scanned or blank.`);
    if (doubtful.length)
        warnings.push(`It has text beside text on ${named(doubtful)}, which was kept side by side like a table.`);
    if (prose.length)
        warnings.push(`It was read as columns of prose on ${named(prose)}, where a table or a form loses its columns.`);
    return { text, warnings };
}

serve(textOf, (error) => {
    if (error instanceof Unsupported)
        return "Studio cannot read the characters of one of its fonts. Upload it as a Word file.";
    const isLocked = error instanceof Error && "code" in error && error.code === PasswordResponses.NEED_PASSWORD;
    return isLocked ? "It needs a password. Save a copy without one." : "It is damaged, or is no PDF file.";
});
