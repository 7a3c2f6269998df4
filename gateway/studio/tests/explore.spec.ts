import { Api } from "./dev-server.ts";
import {
    button,
    drawn,
    expect,
    expectAccessible,
    inspector,
    linksAfterClick,
    noteText,
    openDetails,
    results,
    signIn,
    test,
} from "./fixtures.ts";

test("search explains its hits, and replay highlights the evidence, by keyboard", async ({ page, api }) => {
    const session_id = "planning";
    await api.tool("observe_conversation", { user_message: "Good morning!", assistant_response: "Hello.", session_id });
    // Spans count bytes, so the text before the evidence has multi-byte characters.
    const user_message = "Grüße aus Köln 🐝! We decided to use PostgreSQL because MySQL replication is painful.";
    await api.tool("observe_conversation", { user_message, assistant_response: "Noted.", session_id });
    await signIn(page, api, "#page=graph");
    await expect(results(page).first()).toBeVisible();

    await page.keyboard.press("/");
    await page.keyboard.type("PostgreSQL\n");
    await expect(results(page).first()).toContainText("Matches “PostgreSQL”");

    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await openDetails(page);
    await expect(inspector(page).locator("mark")).toHaveText(/^We decided to use PostgreSQL/);
    await expect(inspector(page)).toContainText(user_message);
    await expectAccessible(page);

    await button(page, "Show conversation").press("Enter");
    const turns = page.getByRole("list", { name: "Turns" }).getByRole("listitem");
    await expect(turns).toContainText(["Good morning!", "Hello.", user_message, "Noted."]);
    await expect(turns.nth(2).locator("mark")).toHaveText(/^We decided to use PostgreSQL/);
    await expectAccessible(page);
    await page.keyboard.press("Escape");
    await expect(button(page, "Show conversation")).toBeFocused();
    await page.keyboard.press("Escape");
    await expect(inspector(page)).toBeHidden();
});

test("the graph expands by neighbourhood and filters by type", async ({ page, api }) => {
    const first = await api.store("Invoices are archived monthly");
    const second = await api.store("Glacier holds cold data", { node_type: "decision" });
    const third = await api.store("Priya owns the budget");
    await api.link(first, "depends_on", second);
    await api.link(second, "depends_on", third);
    await signIn(page, api, "#q=invoices");
    const canvas = page.getByRole("img", { name: "Graph of" });
    await expect(canvas).toHaveAccessibleName("Graph of 2 memories and 1 link");
    await expect(results(page).filter({ hasText: "Glacier" })).toContainText(
        "Linked to “Invoices are archived monthly”",
    );
    await canvas.dblclick(await drawn(canvas, second));
    await expect(canvas).toHaveAccessibleName("Graph of 3 memories and 2 links");
    await canvas.click(await drawn(canvas, third));
    await expect(noteText(page)).toHaveText("Priya owns the budget");
    await button(page, "Close inspector").click();
    await page.getByLabel("Kind").selectOption("fact");
    await expect(canvas).toHaveAccessibleName("Graph of 2 memories and 0 links");
});

test("a weak link is dashed and faded until it is confirmed", async ({ page, api }) => {
    const user_message = "Maybe we should move to GCP because the AWS bill is too high.";
    await api.tool("observe_conversation", { user_message, assistant_response: "" });
    const { edges } = await api.graph();
    const id = edges.find((edge) => edge.confidence === "weak")?.id ?? "none is weak";
    await signIn(page, api, "#page=graph");
    const canvas = page.getByRole("img", { name: "Graph of" });
    await expect(canvas).toHaveAccessibleName(/and 1 link/);
    expect(await drawn(canvas, id)).toMatchObject({ line: "dashed", opacity: 0.6 });
    await page.getByLabel("Weak links").uncheck();
    await expect(canvas).toHaveAccessibleName(/and 0 links/);
    expect(await linksAfterClick(canvas, page.getByLabel("Weak links"))).toBe(1);
    await expect(canvas).toHaveAccessibleName(/and 1 link/);

    await canvas.click(await drawn(canvas, id));
    await expect(inspector(page)).toContainText("weakDepends on");
    await expectAccessible(page);
    await button(page, "Confirm link").click();
    await expect(inspector(page).locator(".badge").first()).toHaveText("explicit");
    await expect.poll(() => drawn(canvas, id)).toMatchObject({ line: "solid", opacity: 1 });
});

test("the as-of slider shows what was valid then", async ({ page, api }) => {
    await api.store("The office is in Berlin", { valid_from: "2020-01-01", valid_to: "2024-01-01" });
    await api.store("The office is in Munich", { valid_from: "2024-01-01" });
    await signIn(page, api, "#page=graph");
    await expect(results(page)).toContainText(["Munich"]);
    await page.getByRole("slider").press("Home");
    await expect(results(page)).toHaveText([/Berlin/]);
    await page.getByRole("slider").press("End");
    await expect(results(page)).toHaveText([/Munich/]);

    await page.getByRole("searchbox").fill("office");
    await page.keyboard.press("Enter");
    await page.getByLabel("As of date").fill("2022-06-01");
    await expect(results(page)).toHaveText([/Berlin.*Matches “office”/]);
});

test("the first view of a large tenant is a bounded selection", async ({ page, api }) => {
    for (let batch = 0; batch < 11; batch++) {
        await Promise.all(Array.from({ length: 10 }, (_, index) => api.store(`Ticket ${batch * 10 + index} is filed`)));
    }
    // This one exceeds the overview's token budget.
    await api.store("The newest memory is long. ".repeat(2400), { label: "Newest" });
    await signIn(page, api, "#page=graph");
    await expect(page.getByText(/Recent and most linked: \d\d of 111 memories/)).toBeVisible();
    await expect(results(page).first()).toContainText("The newest memory is long");
});

test("a federated memory shows its origin site", async ({ page, dev }) => {
    const [peer] = dev.peers;
    if (!peer) throw new Error("waggle dev started no second site");
    const id = await new Api(peer.url, peer.key).store("We deploy on Fridays", { project: "shared" });
    const local = new Api(dev.url, dev.key);
    await expect.poll(async () => (await local.fetch("GET", `/api/graph/nodes/${id}`)).status).toBe(200);
    await signIn(page, dev, `#memory=${id}`);
    await openDetails(page);
    await expect(inspector(page)).toContainText("Origin sitesite-2");
});
