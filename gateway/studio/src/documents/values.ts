// Reads a CSV file as a table.
import { escaped, table } from "./markdown.ts";

const ROWS_MAX = 5_000;
/** Rows that decide the separator. */
const SAMPLE_ROWS = 20;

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
    const counts = rows.map((row) => row.length).filter((count) => count > 1);
    return Math.max(0, ...counts.map((count) => 1_000 * counts.filter((other) => other === count).length + count));
}

export function valuesAsMarkdown(file: string): string {
    // Excel names the separator in a first line, which it does not show.
    const text = file.replace(/^sep=.\r?\n/, "");
    const candidates = [",", ";", "\t", "|"].map((one) => ({ one, score: fitness(parse(text, one, SAMPLE_ROWS)) }));
    const rows = parse(text, candidates.toSorted((a, b) => b.score - a.score)[0]?.one ?? ",", ROWS_MAX + 1);
    if (rows.length > ROWS_MAX) throw new Error(`It has more than ${ROWS_MAX} rows, so it is data and not a document.`);
    const grid = rows.map((row) => row.map((value) => ({ text: escaped(value.replace(/\s+/g, " ").trim()) })));
    return `${table(grid)}\n`;
}
