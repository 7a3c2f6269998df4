// Text is shown as it was stored.
import type { Page } from "@playwright/test";
import type { Api } from "./dev-server.ts";
import { file, wordFile } from "./files.ts";
import { expect, expectAccessible, signIn, test } from "./fixtures.ts";

const project = "handbook";
const COMMAND = "Clean with rm tmp/*.log build/*.o and __init__.py";
const document = (page: Page) => page.getByRole("list", { name: "Document", exact: true });

async function open(page: Page, api: Api, path: string, text: string): Promise<void> {
    await api.call("POST", "/api/sources/import", { project, source: "wiki", files: [{ path, text }] });
    await page.goto(`${api.url}/studio/#page=contents&project=${project}&source=wiki&document=${path}`);
}

test("a result, a chat and a text file keep every character", async ({ page, api }) => {
    await api.tool("observe_conversation", {
        project,
        session_id: "a",
        user_message: `${COMMAND}?`,
        assistant_response: "Yes.",
    });
    await signIn(page, api, "#page=search&q=clean+build");
    await expect(page.getByRole("list", { name: "Results" })).toContainText(COMMAND);
    await page.goto(`${api.url}/studio/#page=activity&session=a&of=${project}`);
    await expect(page.getByRole("list", { name: "Turns" })).toContainText(COMMAND);
    await open(page, api, "clean.txt", COMMAND);
    await expect(document(page)).toContainText(COMMAND);
});

test("a PDF keeps its columns and its signs, and a Word file its dashes and years", async ({ page, api }) => {
    await signIn(page, api);
    const table = "Plan     Monthly   Yearly\nPro                590";
    await open(page, api, "prices.pdf", `${table}\n\n2*3*4 metres\n\n> 50 seats\n\n# of seats\n`);
    await expect(document(page)).toContainText(/2\*3\*4 metres\s+> 50 seats\s+# of seats/);
    const columns = document(page).locator("pre");
    expect(await columns.textContent()).toContain(table);
    await expect(columns).toHaveCSS("white-space", "pre");
    await expectAccessible(page);

    await page.getByRole("link", { name: "All documents" }).click();
    await page
        .getByLabel("Files")
        .setInputFiles(wordFile("Year.docx", { Cold: "- 5 degrees", Year: "2027. A year of change." }));
    await page.getByRole("link", { name: "Year.docx" }).click();
    await expect(document(page).getByRole("paragraph")).toHaveText(["- 5 degrees", "2027. A year of change."]);
});

test("a Markdown page looks as in its wiki, and loads nothing", async ({ page, api }) => {
    await signIn(page, api);
    const steps = Array.from(
        { length: 24 },
        (_, at) => `1. Step ${at} is to check the mooring lines and the fenders of the next boat.`,
    );
    const start = "Fish &amp; chips are\nserved[^1] at [the pier][pier]. ![A map](https://pictures.test/a.png)";
    const unsafe = "<b>Bold</b> [Run](javascript:alert(1))";
    await open(
        page,
        api,
        "pier.md",
        `${start}\n\n${unsafe}\n\n## Steps\n\n${steps.join("\n")}\n\n## Notes\n\n[^1]: Daily\n\n[pier]: https://pier.test/\n`,
    );
    const first = document(page).getByRole("paragraph").first();
    await expect(first).toContainText("Fish & chips are served1 at the pier.");
    await expect(first.getByRole("link")).toHaveAttribute("href", "https://pier.test/");
    await expect(document(page).locator("br, img, b, [href^=javascript]")).toHaveCount(0);
    await expect(document(page)).toContainText("1 Daily");
    const ends = await document(page)
        .locator(".markdown ol")
        .evaluateAll((lists: HTMLOListElement[]) => lists.map((list) => list.start + list.children.length - 1));
    expect([ends.length > 1, ends.at(-1)]).toEqual([true, 24]);
});

test("a long CSV file is one table", async ({ page, api }) => {
    await signIn(page, api, `#project=${project}`);
    const rows = Array.from({ length: 120 }, (_, at) => `${"Hinge ".repeat(1 + Math.floor(at / 40))}${at},Depot,${at}`);
    await page.getByLabel("Files").setInputFiles(file("parts.csv", `Part,Place,Price\n${rows.join("\n")}`));
    await page.getByRole("link", { name: "parts.csv" }).click();
    await expect(document(page).getByRole("columnheader")).toHaveText(["Part", "Place", "Price"]);
    const places = await document(page)
        .getByRole("cell", { name: "Depot" })
        .evaluateAll((cells) => cells.map((cell) => cell.getBoundingClientRect().left));
    expect([places.length, new Set(places).size]).toEqual([120, 1]);
});
