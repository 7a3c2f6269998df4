// Studio's converters, on the files that the command line's are tested on.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "@playwright/test";
import { captionsAsMarkdown } from "../src/documents/captions.ts";
import { layOut } from "../src/documents/layout.ts";
import { table } from "../src/documents/markdown.ts";
import { valuesAsMarkdown } from "../src/documents/values.ts";
import { readWord } from "../src/documents/word/read.ts";

const SHARED = new URL("../../../lib/convert/tests/shared/", import.meta.url);
const ZIP = `
import io, pathlib, sys, zipfile
out = io.BytesIO()
with zipfile.ZipFile(out, "w") as archive:
    for path in pathlib.Path().rglob("*"):
        archive.write(path)
sys.stdout.buffer.write(out.getvalue())`;

const tableOf = (rows: { text: string }[][]) => table(rows, new Set());
const cells = (...texts: string[]) => texts.map((text) => ({ text }));
const shared = (name: string) => readFileSync(new URL(name, SHARED), "utf8");

test("a Word file, captions and values give the command line's text", async () => {
    const archive = execFileSync("python3", ["-c", ZIP], { cwd: new URL("terms.docx", SHARED) });
    const word = await readWord(new Uint8Array(archive).buffer);
    expect(word.text).toBe(shared("terms.docx.txt"));
    expect(word.warnings.join()).toContain("in 3 places");
    for (const name of ["teams.vtt", "zoom.vtt"]) expect(captionsAsMarkdown(shared(name))).toBe(shared(`${name}.txt`));
    expect(valuesAsMarkdown(shared("rates.csv"), new Set())).toBe(shared("rates.csv.txt"));
});

test("a PDF's page keeps its empty cells, its columns of prose and its direction", () => {
    const at = (x: number, y: number, text: string) => ({ text, x, y, width: 5 * text.length, size: 10 });
    const grades = layOut([
        at(0, 20, "Junior"),
        at(100, 20, "20"),
        at(0, 0, "Grade"),
        at(50, 0, "Car"),
        at(100, 0, "Phone"),
    ]);
    expect(grades.text).toBe("Grade     Car       Phone\nJunior              20");
    const column = (x: number, side: string) =>
        [0, 1, 2].map((line) => at(x, 12 * line, `the ${side} column has line ${line}`));
    const prose = layOut([...column(0, "left"), ...column(300, "right")]);
    expect(prose.isProse && prose.text).toContain("left column has line 2\nthe right column has line 0");
    const phrases = [0, 12, 24].flatMap((y) => [at(0, y, "a narrow column"), at(300, y, "beside another one")]);
    expect([layOut(phrases).isDoubtful, grades.isDoubtful]).toEqual([true, false]);
    expect(layOut([at(0, 0, "ימים"), at(25, 0, "28"), at(40, 0, "חופשה")]).text).toBe("חופשה 28 ימים");
});

test("a repeated header starts a table, and a tall one is joined", () => {
    const form = [
        cells("**A**", "**Answer**"),
        cells("One?", "Yes"),
        cells("**B**", "**Answer**"),
        cells("Two?", "No"),
    ];
    expect(tableOf(form)).toBe(
        "| **A** | **Answer** |\n|---|---|\n| One? | Yes |\n\n| **B** | **Answer** |\n|---|---|\n| Two? | No |",
    );
    const name = { text: "Test" };
    const tool = { text: "Tool" };
    const tall = [
        [name, tool, tool],
        [name, tool, tool],
        [name, ...cells("Yes-1", "Manual-0")],
        cells("Scan", "1", "0"),
    ];
    expect(tableOf(tall)).toBe("| Test | Tool: Yes-1 | Tool: Manual-0 |\n|---|---|---|\n| Scan | 1 | 0 |");
});

test("tables side by side are warned of, and a spacing column is not", () => {
    const warningsOf = (row: string) => {
        const warnings = new Set<string>();
        valuesAsMarkdown(`City,Lead,,System,Owner\n${row.repeat(6)}`, warnings);
        return [...warnings];
    };
    expect(warningsOf("Oslo,Ida,,Payroll,Jon\n")).toEqual([expect.stringContaining("side by side")]);
    expect(warningsOf("Oslo,170,,180,190\n")).toEqual([]);
});

test("a bold header below a remark starts its table", () => {
    const text = tableOf([
        cells("Author:", "Ida"),
        cells("", ""),
        cells("**Prefixes**", "Used in names"),
        cells("**Resource**", "**Prefix**"),
        cells("Subnet", "snet"),
        cells("Disk", "osd"),
    ]);
    expect(text).toContain("**Resource** | Used in names: **Prefix** |\n|---|---|\n| Subnet | snet |");
});
