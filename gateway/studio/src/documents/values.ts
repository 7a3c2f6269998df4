// Reads a CSV file as a table.
import { BREAK_IN_CELL, escaped, table } from "./markdown.ts";

const ROWS_MAX = 5_000;
/** Rows that decide the separator. */
const SAMPLE_ROWS = 20;
/** The first wins a tie. A file with semicolons often has a decimal comma in every row, and the reverse is rare. */
const SEPARATORS = ["\t", ";", ",", "|"];

function parse(text: string, separator: string, rowsMax: number): string[][] {
    const value = new RegExp(`(?:"([^"]*(?:""[^"]*)*)")?([^${separator}\\r\\n]*)([${separator}]|\\r\\n?|\\n|$)`, "y");
    const rows: string[][] = [];
    let row: string[] = [];
    while (value.lastIndex < text.length && rows.length < rowsMax) {
        const [, quoted = "", plain = "", end] = value.exec(text) ?? [];
        row.push(quoted.replaceAll('""', '"') + plain);
        if (end === separator) continue;
        rows.push(row);
        row = [];
    }
    return row.length ? [...rows, row] : rows;
}

/** The more rows have the same number of values, the likelier. */
function fitness(rows: string[][]): number {
    const counts = rows.filter((row) => row.join()).map((row) => row.length);
    const best = Math.max(
        0,
        ...counts.map((count) => 1_000 * counts.filter((other) => other === count).length + count),
    );
    return best % 1_000 > 1 ? best : 0;
}

function cellOf(value: string) {
    const lines = value.split(/[\r\n]/).map((line) => escaped(line.replace(/\s+/g, " ").trim()));
    return { text: lines.filter(Boolean).join(BREAK_IN_CELL) };
}

export function valuesAsMarkdown(file: string, warnings: Set<string>): string {
    // Excel names the separator in a first line, which it does not show.
    const [line = "", named] = /^"?sep=([^\w\\\]^\r\n])"?\r?\n/.exec(file) ?? [];
    const text = file.slice(line.length);
    const candidates = SEPARATORS.map((one) => ({ one, score: fitness(parse(text, one, SAMPLE_ROWS)) }));
    const likeliest = candidates.toSorted((a, b) => b.score - a.score)[0]?.one ?? ",";
    const rows = parse(text, named ?? likeliest, 20 * ROWS_MAX + 1);
    if (rows.length > 20 * ROWS_MAX || rows.filter((row) => row.join("").trim()).length > ROWS_MAX)
        throw new Error(`It has more than ${ROWS_MAX} rows, so it is data and not a document.`);
    const grid = rows.map((row) => row.map(cellOf));
    return `${table(grid, warnings)}\n`;
}
