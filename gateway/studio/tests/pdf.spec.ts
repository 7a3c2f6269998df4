import { expect, test } from "@playwright/test";
import { layOut } from "../src/documents/layout.ts";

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
