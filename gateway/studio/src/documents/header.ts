// Finds the tables in a grid and the header of each, by the rule of lib/convert/src/write/header.rs.

/** The rows that a header can have. */
const HEADER_ROWS_MAX = 4;
/** Of a unit or a currency beside a number. */
const UNIT_LETTERS_MAX = 3;

/** A merged cell is the same object in each of its places. */
export interface Cell {
    text: string;
}

export const filled = (row: Cell[]) => [...new Set(row)].filter((cell) => cell.text);

/** A number that is no year. */
function isAmount({ text }: Cell): boolean {
    const letters = text.match(/\p{L}/gu)?.length ?? 0;
    return /^[^\p{L}\p{N}]*\p{N}/u.test(text) && letters <= UNIT_LETTERS_MAX && !/^\**(19|20)\d\d\**$/.test(text);
}

const isWide = (row: Cell[]) => filled(row).length > 1;
const hasAmount = (row: Cell[]) => row.some(isAmount);
/** The corner above the rows' names may be empty, so the first column does not count. */
const fullness = (row: Cell[] = []) => filled(row.slice(1)).length;
const repeatsCell = (header: Cell[], row: Cell[]) =>
    header.some((first, at) => first.text && first.text === row[at]?.text && first !== row[at]);

function isBold(row: Cell[] = []): boolean {
    const isMarked = ({ text }: Cell) => /^\*\*.*\*\*$/.test(text);
    const words = filled(row).filter((cell) => isMarked(cell) || /\p{L}/u.test(cell.text));
    return isWide(row) && words.length > 0 && words.every(isMarked);
}

const isBoldHeader = (row: Cell[] = []) => isBold(row) && !hasAmount(row);

/** Whether the rows after an empty one start with a header like the table's own, or with the first real one after a preamble. */
function hasOwnHeader(header: Cell[], widest: number, group: Cell[][]): boolean {
    // A remark may stand above a bold header.
    for (const [above, below] of group.slice(1, HEADER_ROWS_MAX + 1).entries()) {
        if (isBoldHeader(group[above]) && !isBold(below) && isWide(below)) return true;
    }
    const [first, second, ...others] = group.filter(isWide);
    // A row of totals has nothing below it.
    if (!first || !second) return false;
    if (fullness(first) > widest && (isBold(first) || !hasAmount(first))) return true;
    if (isBold(header) || isBold(first)) return isBold(first) && !(hasAmount(first) && isBold(second));
    return !hasAmount(first) && (repeatsCell(header, first) || [second, ...others].some(hasAmount));
}

/** A file may have several tables with empty rows between them, and a long form repeats its bold header with another title. */
export function separate(rows: Cell[][]): Cell[][][] {
    const groups: Cell[][][] = [[]];
    for (const row of rows) {
        if (filled(row).length) groups.at(-1)?.push(row);
        else groups.push([]);
    }
    const tables: Cell[][][] = [[]];
    let header: Cell[] | undefined;
    let widest = 0;
    for (const group of groups) {
        for (const row of group) {
            const isRepeated = header && isBold(row) && isBold(header) && repeatsCell(header, row);
            const isFurther = header && row === group[0] && hasOwnHeader(header, widest, group);
            if (isFurther === true || (isRepeated && !isBold(tables.at(-1)?.at(-1)))) {
                tables.push([]);
                header = undefined;
                widest = 0;
            }
            if (isWide(row)) header ??= row;
            widest = Math.max(widest, fullness(row));
            tables.at(-1)?.push(row);
        }
    }
    return tables;
}

/** Whether an empty column has a table on each side. One that only spaces out numbers has no rows' names to its right. */
export function hasTablesSideBySide(rows: Cell[][]): boolean {
    const width = rows.reduce((widest, row) => Math.max(widest, row.length), 0);
    let tables = 0;
    let start = 0;
    for (let column = 0; column <= width; column++) {
        if (rows.some((row) => row[column]?.text && row[column] !== row[column - 1])) continue;
        let named = 0;
        for (const row of rows) {
            const [first, second] = row.slice(start, column).filter((cell) => cell.text);
            if (first && second && !isAmount(first)) named++;
        }
        if (named > HEADER_ROWS_MAX) tables++;
        start = column + 1;
    }
    return tables > 1;
}

/** The header is all rows down to the fullest of the first few, joined by column. */
export function withJoinedHeader(rows: Cell[][]): Cell[][] {
    let fullest = 0;
    for (const [above, row] of rows.slice(1, Math.min(HEADER_ROWS_MAX, rows.length - 1)).entries()) {
        const hasName = !!row[0]?.text && row[0] !== rows[above]?.[0];
        const followsHeader = isBold(rows[fullest]) && fullness(rows[fullest]) > 1;
        if (hasName && !isBold(row) && (hasAmount(row) || followsHeader)) break;
        const lead = fullness(row) - fullness(rows[fullest]);
        const isBolder = isBoldHeader(row) && !isBoldHeader(rows[fullest]);
        if (lead > 0 || (lead === 0 && isBolder)) fullest = above + 1;
    }
    if (!fullest) return rows;
    const upper = rows.slice(0, fullest + 1);
    const names = (rows[0] ?? []).map((_, at) => filled(upper.flatMap((row) => row[at] ?? [])));
    return [names.map((cells) => ({ text: cells.map(({ text }) => text).join(": ") })), ...rows.slice(fullest + 1)];
}
