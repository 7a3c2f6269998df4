import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createKey } from "./dev-server.ts";
import {
    button,
    expect,
    expectAccessible,
    inspector,
    noteText,
    openDetails,
    openPage,
    results,
    signIn,
    test,
} from "./fixtures.ts";

test("create, edit, link and delete", async ({ page, api }) => {
    const target = await api.store("The ledger needs transactions");
    await signIn(page, api, "#page=graph");
    const dialog = page.getByRole("dialog");
    await button(page, "New memory").click();
    await page.keyboard.type("Backups run at midnight");
    await dialog.getByLabel("Tags").fill("x".repeat(65));
    await button(dialog, "Create").click();
    await expect(dialog.getByRole("alert")).toContainText("64");
    await expectAccessible(page);
    await dialog.getByLabel("Tags").fill("ops, nightly");
    await button(dialog, "Create").click();

    await button(inspector(page), "Edit").click();
    await dialog.getByLabel("Content").fill("Backups run at 02:00");
    await dialog.getByText("More").click();
    await dialog.getByLabel("Reason").fill("Moved off peak");
    await button(dialog, "Save").click();
    await openDetails(page);
    await expect(page.getByRole("list", { name: "Versions" }).getByRole("listitem")).toHaveText([
        /Version 2.*02:00.*Moved off peak/,
        /Version 1.*midnight/,
    ]);

    await button(inspector(page), "Link").click();
    await dialog.getByLabel("Relationship").selectOption("depends on");
    await dialog.getByRole("radio", { name: "The ledger" }).check();
    await expectAccessible(page);
    await button(dialog, "Create link").click();
    await expect(page.getByRole("list", { name: "Links" })).toContainText("depends on · explicit");
    const { nodes, edges } = await api.graph();
    expect(nodes[1]).toMatchObject({ label: "Backups run at 02:00", tags: expect.arrayContaining(["ops", "nightly"]) });
    expect(edges).toMatchObject([{ source_id: nodes[1]?.id, target_id: target, confidence: "explicit" }]);

    await button(inspector(page), "Delete").click();
    await button(dialog, "Delete it").click();
    await expect(results(page)).toHaveText([/The ledger/]);
    expect(await api.graph()).toMatchObject({ nodes: [{ id: target }], edges: [] });
});

test("a concurrent edit is shown, and neither edit is lost", async ({ page, api }) => {
    const id = await api.store("Tokens expire after 15 minutes");
    const editElsewhere = (fields: object) => api.call("PATCH", `/api/graph/nodes/${id}`, fields);
    await signIn(page, api, `#memory=${id}`);
    const dialog = page.getByRole("dialog");
    await button(page, "Edit").click();
    await dialog.getByLabel("Content").fill("Tokens expire after 30 minutes");
    await editElsewhere({ content: "Tokens expire after 5 minutes", tags: ["security"] });
    await button(dialog, "Save").click();
    await expect(dialog.getByRole("alert")).toContainText(/Someone else edited this memory first.*after 5 minutes/);
    expect(await api.memory(id)).toMatchObject({ content: "Tokens expire after 5 minutes" });
    await expectAccessible(page);
    await button(dialog, "Save my changes anyway").click();
    await openDetails(page);
    await expect(inspector(page)).toContainText("Version 3");
    expect(await api.memory(id)).toMatchObject({ content: "Tokens expire after 30 minutes", tags: ["security"] });

    await button(page, "Delete").click();
    await editElsewhere({ content: "Tokens never expire" });
    await button(dialog, "Delete it").click();
    await expect(dialog).toContainText(/Tokens never expire.*Someone else edited this memory first/);
    expect(await api.memory(id)).toMatchObject({ state: "current" });
});

test("a memory is closed at a local time", async ({ page, api }) => {
    const id = await api.store("The office is in Berlin", { valid_from: "2020-01-01" });
    await signIn(page, api, `#memory=${id}`);
    await button(page, "Edit").click();
    await page.getByRole("dialog").getByText("More").click();
    await page.getByLabel("Valid until").fill("2024-07-01T12:00");
    await button(page, "Save").click();
    await openDetails(page);
    await expect(inspector(page)).toContainText("Valid untilJul 1, 2024, 12:00");
    expect(await api.memory(id)).toMatchObject({ valid_to: "2024-07-01T10:00:00.000Z" });
});

test("an edit is undone at once, or later from the versions", async ({ page, api }) => {
    const id = await api.store("My territory is Bavaria");
    await signIn(page, api, `#memory=${id}`);
    await openDetails(page);
    for (const way of ["Undo", "Restore this version"]) {
        await button(page, "Edit").click();
        await page.getByLabel("Content").fill(`My territory is Saxony, before ${way}`);
        await button(page, "Save").click();
        await expect(noteText(page)).toHaveText(`My territory is Saxony, before ${way}`);
        await button(page, way).last().click();
        await expect(noteText(page)).toHaveText("My territory is Bavaria");
    }
    expect(await api.memory(id)).toMatchObject({ content: "My territory is Bavaria", version: 5 });
});

test("editing a long memory keeps all of its text", async ({ page, api }) => {
    const content = "The runbook has many steps. ".repeat(2300).trim();
    const id = await api.store(content, { label: "Runbook" });
    await signIn(page, api, `#memory=${id}`);
    await button(page, "Edit").click();
    await page.getByLabel("Content").press("Control+Home");
    await page.keyboard.type("X");
    await button(page, "Save").click();
    await expect(page.getByText("Memory saved.")).toBeVisible();
    expect(await api.memory(id)).toMatchObject({ content: `X${content}`, label: "Runbook" });
});

test("the inbox resolves a conflict and merges duplicates", async ({ page, api }) => {
    const loser = await api.store("We decided to use PostgreSQL", { node_type: "decision" });
    const winner = await api.store("We decided to use MySQL", { node_type: "decision" });
    const kept = await api.store("The staging cluster is rebuilt every night");
    const merged = await api.store("The staging cluster gets rebuilt from scratch every night");
    await expect.poll(async () => (await api.tool<{ pairs: unknown[] }>("dedup_candidates", {})).pairs).not.toEqual([]);
    await signIn(page, api, "#page=graph");
    await openPage(page, "Inbox 1");
    const conflicts = page.getByRole("region", { name: "Conflicts" });
    await expect(conflicts.locator("mark")).toHaveText(["PostgreSQL", "MySQL"]);
    await conflicts.getByLabel("Resolution note").fill("Agreed in review");
    await expectAccessible(page);
    await button(conflicts.getByRole("group", { name: "MySQL" }), "Keep this").click();
    await expect(page.getByRole("region", { name: "Conflicts" })).toBeHidden();
    expect(await api.memory(loser)).toMatchObject({ superseded_by: winner });

    await button(page.getByRole("group", { name: "is rebuilt" }), "Merge into this").click();
    await button(page, "Merge").click();
    await expect(page.getByText("Nothing waits for you")).toBeVisible();
    expect(await api.memory(merged)).toMatchObject({ id: kept });

    await page.goto(`${api.url}/studio/#memory=${loser}`);
    await openDetails(page);
    await page.getByRole("link", { name: "contradicts" }).click();
    await expect(inspector(page)).toContainText("Agreed in review");
    await button(page, "Keep both instead").click();
    await expect(page.getByText("Both memories are valid again.")).toBeVisible();
    expect(await api.memory(loser)).toMatchObject({ state: "current" });
});

test("an export imports into another tenant after a preview", async ({ page, dev, api, tenant }) => {
    const store = (content: string) => api.store(content, { project: "books" });
    await api.link(await store("Invoices are archived"), "depends_on", await store("Glacier holds cold data"));
    await signIn(page, api, "#page=transfer");
    const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
    expect(download.suggestedFilename()).toMatch(/\.json$/);
    const buffer = readFileSync(await download.path());
    await button(page, "Sign out").click();

    const other = await createKey(dev, `${tenant}-copy`, ["graph:read", "graph:write"]);
    await signIn(page, other, "#page=transfer");
    const file = page.getByLabel("File", { exact: true });
    await file.setInputFiles({ name: "cut.json", mimeType: "application/json", buffer: buffer.subarray(0, 200) });
    await button(page, "Preview").click();
    await expect(page.getByRole("alert")).toBeVisible();
    await file.setInputFiles({ name: "backup.json", mimeType: "application/json", buffer });
    await button(page, "Preview").click();
    await expect(page.getByRole("row", { name: "Memories" }).getByRole("cell")).toHaveText(["2", "0", "0"]);
    expect((await other.graph()).nodes).toEqual([]);
    await expectAccessible(page);

    await page.getByLabel("Into project").fill("copy");
    await expect(button(page, "Import")).toBeHidden();
    await button(page, "Preview").click();
    // The second click of a double click on Preview must not import.
    await button(page, "Import").hover();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    await expect(button(page, "Import")).toHaveAttribute("aria-disabled", "false");
    expect((await other.graph()).nodes).toEqual([]);
    await button(page, "Import").click();
    await expect(page.getByRole("heading", { name: "Imported" })).toBeVisible();
    expect(await other.graph()).toMatchObject({ nodes: [{ project: "copy" }, { project: "copy" }], edges: [{}] });
});

test("the preview of a vault names the files that it skips", async ({ page, api }, info) => {
    writeFileSync(info.outputPath("Invoices.md"), "# Invoices\n\nInvoices are archived.\n");
    writeFileSync(info.outputPath("Latin1.md"), Buffer.from("# Caf\xe9\n", "latin1"));
    execFileSync("python3", ["-m", "zipfile", "-c", "vault.zip", "Invoices.md", "Latin1.md"], { cwd: info.outputDir });
    await signIn(page, api, "#page=transfer");
    await page.getByLabel("File", { exact: true }).setInputFiles(info.outputPath("vault.zip"));
    await button(page, "Preview").click();
    await page.getByText("1 file or record skipped").click();
    await expect(page.getByText("Latin1.md")).toBeVisible();
    await button(page, "Import").click();
    await expect(page.getByRole("heading", { name: "Imported" })).toBeVisible();
    expect((await api.graph()).nodes).toMatchObject([{ label: "Invoices" }]);
});

test("a possible duplicate is dismissed, and an end date removed", async ({ page, api }) => {
    const id = await api.store("The staging cluster is rebuilt every night");
    await api.store("The staging cluster gets rebuilt from scratch every night");
    const pairs = async () => (await api.tool<{ pairs: unknown[] }>("dedup_candidates", {})).pairs;
    await expect.poll(pairs).not.toEqual([]);
    await signIn(page, api, "#page=inbox");
    await button(page, "Not duplicates").click();
    await expect(page.getByText("Nothing waits for you")).toBeVisible();
    expect([await pairs(), (await api.graph()).nodes.length]).toEqual([[], 2]);

    await api.tool("update_node", { node_id: id, valid_to: "2099-01-01" });
    await page.goto(`${api.url}/studio/#memory=${id}`);
    await button(page, "Edit").click();
    await page.getByRole("dialog").getByText("More").click();
    await page.getByLabel("Valid until").fill("");
    await button(page, "Save").click();
    await expect(page.getByText("Memory saved.")).toBeVisible();
    expect((await api.memory(id)).valid_to).toBeFalsy();
});
