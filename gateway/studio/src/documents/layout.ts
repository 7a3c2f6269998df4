// Orders the text of a PDF's page by the rule of the command line (docs/develop/design/documents.md).

/** A piece of text with its place on the page, where `y` grows downwards. */
export interface Piece {
    text: string;
    x: number;
    y: number;
    width: number;
    size: number;
}

const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/;
/** A page has columns of prose if this many lines have two runs of this many words. */
const PROSE_LINES_MIN = 3;
const PROSE_WORDS_MIN = 5;
/** With runs of this many, it may be a table of phrases or a narrow column beside a wide one. */
const DOUBTFUL_WORDS_MIN = 3;
/** Gaps, in the size of their font, that part two words and two cells. */
const WORD_GAP = 0.12;
const CELL_GAP = 1;
const GAP = "   ";
const COLUMNS_MAX = 400;

const isOnLine = (first: Piece | undefined, piece: Piece) =>
    !!first && Math.abs(piece.y - first.y) < Math.max(first.size, piece.size) / 2;

/** Divides the pieces wherever one leaves the line of those before it. */
function linesOf(pieces: Piece[]): Piece[][] {
    const lines: Piece[][] = [];
    for (const piece of pieces) {
        const last = lines.at(-1);
        if (last && isOnLine(last[0], piece)) last.push(piece);
        else lines.push([piece]);
    }
    return lines;
}

/** Each piece is in the order of reading, but the pieces are from left to right. Numbers and Latin words keep that. */
function inReadingOrder(texts: string[]): string {
    if (!texts.some((text) => RIGHT_TO_LEFT.test(text))) return texts.join("");
    const isLeftToRight = (text = "") => /[\p{L}\p{N}]/u.test(text) && !RIGHT_TO_LEFT.test(text);
    const runs: string[] = [];
    for (const [at, text] of texts.entries()) {
        const isInside = !RIGHT_TO_LEFT.test(text) && (isLeftToRight(text) || isLeftToRight(texts[at + 1]));
        runs.push(isInside && isLeftToRight(runs.at(-1)) ? (runs.pop() ?? "") + text : text);
    }
    return runs.toReversed().join("");
}

function cellsOf(line: Piece[]): { x: number; text: string }[] {
    const cells: { x: number; texts: string[] }[] = [];
    let end = 0;
    for (const piece of line.toSorted((a, b) => a.x - b.x)) {
        const gap = (piece.x - end) / piece.size;
        const last = cells.at(-1);
        if (!last || gap > CELL_GAP) cells.push({ x: piece.x, texts: [piece.text] });
        else last.texts.push(...(gap > WORD_GAP ? [" "] : []), piece.text);
        end = Math.max(end, piece.x + piece.width);
    }
    return cells.map(({ x, texts }) => ({ x, text: inReadingOrder(texts).replace(/\s+/g, " ").trim() }));
}

/** `pieces` are in the order in which they were drawn. */
export function layOut(pieces: Piece[]): { text: string; isProse: boolean; isDoubtful?: boolean } {
    const lines = linesOf(pieces.toSorted((a, b) => a.y - b.y)).map(cellsOf);
    const hasColumns = (wordsMin: number) => {
        const runs = lines.map((cells) => cells.filter(({ text }) => text.split(" ").length >= wordsMin));
        return runs.filter(({ length }) => length > 1).length >= PROSE_LINES_MIN;
    };
    if (hasColumns(PROSE_WORDS_MIN)) {
        const drawn = linesOf(pieces).map((line) =>
            cellsOf(line)
                .map(({ text }) => text)
                .join(" "),
        );
        return { text: drawn.join("\n"), isProse: true };
    }
    // Cells that start at the same place get the same column, which is far enough right for every line.
    const written = lines.map((cells) => (cells.length === 1 ? (cells[0]?.text ?? "") : ""));
    const starts = new Map<number, [number, string][]>();
    for (const [at, cells] of lines.entries()) {
        // A lone cell between two rows continues one of theirs.
        const isInTable = cells.length > 1 || [at - 1, at + 1].every((other) => (lines[other]?.length ?? 0) > 1);
        if (!isInTable) continue;
        written[at] = "";
        for (const { x, text } of cells) starts.set(Math.round(x), [...(starts.get(Math.round(x)) ?? []), [at, text]]);
    }
    const sizes = pieces.map(({ size }) => size).toSorted((a, b) => a - b);
    const characterWidth = (sizes[sizes.length >> 1] ?? 10) / 2;
    let column = 0;
    let previous: number | undefined;
    for (const [x, cells] of [...starts].toSorted(([a], [b]) => a - b)) {
        column += (x - (previous ?? x)) / characterWidth;
        previous = x;
        for (const [at] of cells) if (written[at]) column = Math.max(column, written[at].length + GAP.length);
        for (const [at, text] of cells) {
            const before = written[at] ? written[at] + GAP : "";
            written[at] = before.padEnd(Math.min(Math.round(column), COLUMNS_MAX)) + text;
        }
    }
    return { text: written.join("\n"), isProse: false, isDoubtful: hasColumns(DOUBTFUL_WORDS_MIN) };
}
