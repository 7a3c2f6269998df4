// Writes text and tables as the command line's converter does (lib/convert/src/write.rs). Both are tested on the same files.
import { type Cell, filled, hasTablesSideBySide, separate, withJoinedHeader } from "./header.ts";

/** Between the lines of a cell. With only a space, 120 above 150 would read as one number. */
export const BREAK_IN_CELL = "<br>";
/** A longer cell is a remark across its row, and is written only in its first column. */
const REPEATED_LENGTH_MAX = 200;
const SIDE_BY_SIDE =
    "It has tables side by side, which are stored as one, so a row may be under the wrong header. Put them below each other.";

/** A file's own characters stay text, wherever Markdown would take them for markup. */
export const escaped = (text: string) =>
    text.replace(/[*`]|\\(?=[!-/:-@[-`{-~ ]|$)|<(?=[a-z/?])|~(?=~)|(?<=~)~|(?<=<)!|(?<=\{)%|(?<=\])\(/gi, "\\$&");

/** A line of a paragraph, which must not start a heading, a quotation, an underline or a link's definition. */
export const asLine = (line: string) => line.replace(/^([#>|]|[-=+]+$|\[(?!.*\]\().*\]:)/, "\\$&");

/** Leaves out the columns that are empty, or only continue the cells of an earlier one. */
function withoutIdleColumns(rows: Cell[][]): Cell[][] {
    const kept: Cell[][] = rows.map(() => []);
    const width = rows.reduce((widest, row) => Math.max(widest, row.length), 0);
    for (let column = 0; column < width; column++) {
        if (!rows.some((row, at) => row[column]?.text && row[column] !== kept[at]?.at(-1))) continue;
        for (const [at, row] of rows.entries()) kept[at]?.push(row[column] ?? { text: "" });
    }
    return kept;
}

function line(row: Cell[]): string {
    const isOneCell = new Set(row).size === 1;
    let written = "|";
    for (const [at, cell] of row.entries()) {
        const isLeftOut = cell === row[at - 1] && (isOneCell || cell.text.length > REPEATED_LENGTH_MAX);
        written += cell.text && !isLeftOut ? ` ${cell.text.replaceAll("|", "\\|")} |` : " |";
    }
    return written;
}

export function table(grid: Cell[][], warnings: Set<string>): string {
    const rows: Cell[][] = [];
    for (const row of grid) {
        // A row that only continues the cells above it says nothing new.
        const continues = filled(row).length && row.every((cell, at) => !cell.text || cell === rows.at(-1)?.[at]);
        if (!continues) rows.push(row);
    }
    if (hasTablesSideBySide(rows)) warnings.add(SIDE_BY_SIDE);
    return separate(rows).map(withOneHeader).filter(Boolean).join("\n\n");
}

/** The rows of one text each at its top become paragraphs, so that the first row below them is the header. */
function withOneHeader(grid: Cell[][]): string {
    let rows = withoutIdleColumns(grid);
    const paragraphs = [];
    while (rows[0] && filled(rows[0]).length === 1) {
        const [corner, ...others] = rows[0];
        if (!corner?.text && others.every((cell) => cell.text) && filled(rows[1] ?? []).length > 1) break;
        paragraphs.push(asLine(filled(rows.shift() ?? [])[0]?.text ?? ""));
    }
    rows = withJoinedHeader(withoutIdleColumns(rows));
    if (rows[0])
        paragraphs.push(
            rows
                .map(line)
                .toSpliced(1, 0, `${"|---".repeat(rows[0].length)}|`)
                .join("\n"),
        );
    return paragraphs.join("\n\n");
}
