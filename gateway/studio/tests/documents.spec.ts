import type { Page } from "@playwright/test";
import { createKey, type Api } from "./dev-server.ts";
import { file, pdfFile, wordFile } from "./files.ts";
import { button, choose, expect, expectAccessible, openPage, signIn, test } from "./fixtures.ts";

const project = "handbook";
const list = (page: Page, name: string) => page.getByRole("list", { name, exact: true });
const outcomes = (page: Page) => list(page, "Uploads").getByRole("listitem");
const ask = (api: Api, query: string) => api.asAgent("query_graph", { project, query });

async function upload(page: Page, opener: string, ...files: ReturnType<typeof file>[]): Promise<void> {
    const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, opener).click()]);
    await chooser.setFiles(files);
}

test("after a Word file is replaced, agents get only the new text", async ({ page, api }) => {
    const requested: string[] = [];
    page.on("request", (request) => requested.push(request.url()));
    await signIn(page, api, `#project=${project}`);
    const markup = "Write <img src=x> and *stars* as they are.";
    const Meals = [
        ["City", "Allowance"],
        ["Köln", "28 euros"],
    ];
    const first = {
        Hotels: "A hotel may cost 120 euros a night.",
        Meals,
        Taxis: "Taxis need a voucher.",
        Forms: markup,
    };
    expect(requested.join()).not.toMatch(/pdf\.js/);
    await upload(page, "Add documents", wordFile("Travel.docx", first));
    await list(page, "Documents").getByRole("link", { name: "Travel.docx" }).click();
    const document = list(page, "Document");
    await expect(document.getByRole("heading")).toHaveText(Object.keys(first));
    await expect(document.getByRole("cell")).toHaveText(["Köln", "28 euros"]);
    await expect(document).toContainText(markup);
    await expectAccessible(page);

    await upload(page, "Replace", file("Travel.docx", "This is no archive."));
    await expect(outcomes(page)).toHaveText([/Not stored.*is damaged/]);
    expect(await ask(api, "hotel cost")).toContain("120 euros");

    for (const [name, limit, gone] of [
        ["Travel.docx", "150 euros", /120 euros|voucher/],
        ["Travel, final.docx", "175 euros", /1[25]0 euros|voucher/],
    ] as const) {
        await upload(page, "Replace", wordFile(name, { Hotels: `A hotel may cost ${limit} a night.`, Meals }));
        await expect(document).toContainText(limit);
        await expect(document).not.toContainText(gone);
        const answer = await ask(api, "cost of a hotel and taxis");
        expect(answer).toContain(limit);
        expect(answer).not.toMatch(gone);
    }
    await page.getByRole("link", { name: "All documents" }).click();
    await expect(list(page, "Documents").getByRole("link")).toHaveText(["Travel, final.docx"]);
    await choose(list(page, "Documents"), "Delete");
    await button(page, "Delete it").click();
    await expect(list(page, "Documents")).toBeHidden();
    expect(await ask(api, "hotel cost")).not.toContain("euros");
    await button(page, "Undo").click();
    await choose(list(page, "Documents"), "Delete");
    await button(page, "Delete it").click();
    await expect(list(page, "Documents")).toBeHidden();
    await openPage(page, "Trash");
    await button(page.getByRole("row").filter({ hasText: /Travel, final.*2 sections/s }), "Restore").click();
    await expect(page.getByText("Restored 2 memories.")).toBeVisible();
    expect(await ask(api, "hotel cost and meals")).toMatch(/(?=.*175 euros)(?=.*28 euros)/s);
});

test("a file that is not Unicode is read in the charset that its uploader chooses", async ({ page, api }) => {
    await signIn(page, api, `#project=${project}`);
    await upload(page, "Add documents", file("Rates.csv", Buffer.from("Town;Rate\n\xca\xe8\xbf\xe2;90\n", "latin1")));
    await page.getByLabel("Charset", { exact: true }).selectOption("windows-1251");
    await expect(page.getByRole("note")).toHaveText("Київ;90");
    await expectAccessible(page);
    await button(page, "Read it").click();
    await expect(outcomes(page)).toHaveText([/Added.*read as windows-1251/]);
    expect(await ask(api, "rate of the town")).toContain("| Київ | 90 |");
});

test("every page of a PDF is read, and a scan without text is refused", async ({ page, api }) => {
    await signIn(page, api, `#project=${project}`);
    const picture = (await page.getByRole("heading", { level: 1 }).screenshot()).toString("base64");
    const pages =
        '<p>Parental leave is 16 weeks.</p><p style="break-before: page">The office in Köln has a crèche.</p>';
    await upload(
        page,
        "Add documents",
        await pdfFile(page, "Scan.pdf", `<img src="data:image/png;base64,${picture}">`),
        file("Cut.pdf", "%PDF-1.7"),
        await pdfFile(page, "Leave.pdf", pages),
    );
    await expect(outcomes(page)).toHaveText([
        /Not stored.*A scan needs text recognition/,
        /Not stored.*damaged/,
        /Added/,
    ]);
    await expect(list(page, "Documents").getByRole("link")).toHaveText(["Leave.pdf"]);
    await expectAccessible(page);
    expect(await ask(api, "parental leave")).toContain("Parental leave is 16 weeks.");
    expect(await ask(api, "crèche")).toMatch(/Leave\.pdf.*The office in Köln has a crèche/s);
});

test("a member drops a file, and a reader learns where another is maintained", async ({ page, api, dev, tenant }) => {
    const hana = await createKey(dev, tenant, ["graph:read", "graph:write", "admin:read", "admin:write"], "Hana");
    const files = [{ path: "leave.md", text: "## Sick leave\n\nTell [your manager](roles.md) before ten." }];
    await hana.call("POST", "/api/sources/import", { project, source: "wiki", files, base_url: "https://wiki.test" });
    await hana.call("POST", "/api/admin/projects/members", { name: project, members: ["Hana"], everybody_reads: true });
    await signIn(page, hana, `#project=${project}`);
    await expect(list(page, "Documents")).toBeVisible();
    const dataTransfer = await page.evaluateHandle(() => {
        const dragged = new DataTransfer();
        dragged.items.add(new File(["Park behind the depot."], "parking.txt"));
        return dragged;
    });
    await page.getByRole("heading", { level: 1 }).dispatchEvent("drop", { dataTransfer });
    await expect(outcomes(page)).toHaveText(["parking.txt: Added."]);
    await upload(page, "Add documents", file("leave.md", "Tell nobody."));
    await expect(page.getByRole("dialog")).toContainText("leave.md from “wiki”");
    await button(page, "Cancel").click();
    await button(page, "Sign out").click();

    await signIn(page, api, "#page=search&q=sick+leave");
    await page.getByRole("link", { name: "Open document" }).first().click();
    await expect(list(page, "Document")).toContainText("Tell your manager before ten.");
    await expect(page.getByText("This page is maintained in “wiki”")).toBeVisible();
    const original = page.getByRole("link", { name: "Open the original" });
    await expect(original).toHaveAttribute("href", "https://wiki.test/leave.md");
    await expect(button(page, "Delete")).toBeHidden();
    await page.getByRole("link", { name: "All documents" }).click();
    await expect(list(page, "Documents").getByRole("link")).toHaveCount(2);
    await expect(page.getByRole("button", { name: /^(Add|Actions)/ })).toHaveCount(0);
});

test("an upload has its date, and text in the place of an erased row waits for an administrator", async ({
    page,
    dev,
    tenant,
}) => {
    const hana = await createKey(dev, tenant, ["graph:read", "graph:write", "admin:read", "admin:write"], "Hana");
    const contacts = (row: string) => file("Contacts.md", `| Lead | Phone |\n|---|---|\n${row}\n| Priya Rao | 222 |\n`);
    await signIn(page, hana, `#project=${project}`);
    await upload(page, "Add documents", contacts("| Dmitri Volkov | 111 |"), file("Pets.md", "Dogs are welcome."));
    await expect(list(page, "Documents").getByRole("listitem").first()).toContainText(/\d|just now|today/);
    await hana.call("POST", "/api/admin/erasures", { pattern: "Dmitri Volkov" });

    await upload(page, "Add documents", contacts("| Olga Berg | 444 |"));
    await expect(outcomes(page)).toContainText([
        "The stored document stays as it is. Its new text may be what somebody has erased.",
    ]);
    expect(await ask(hana, "phone of the lead")).not.toContain("Olga");
    await button(page, "Show held text").click();
    await expect(page.getByRole("dialog")).toContainText("Olga Berg");
    await expectAccessible(page);
    await button(page, "Store it").click();
    await expect(outcomes(page)).toContainText(["Stored with its held text."]);
    expect(await ask(hana, "phone of the lead")).toContain("Olga");
});
