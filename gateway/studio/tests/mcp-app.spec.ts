import { buildSync } from "esbuild";
import { drawn, expect, forward, test } from "./fixtures.ts";

test("the MCP App draws a tool result and expands it through the host", async ({ page, api, serve }) => {
    const markup = "<img src=x class=injected onerror=alert(1)>";
    const ids = [await api.store(`Invoices are archived ${markup}`)];
    for (const content of ["Glacier holds cold data", "Priya owns the budget", "Tuesday has a standup"]) {
        ids.unshift(await api.store(content));
        await api.link(ids[1] ?? "", "depends_on", ids[0] ?? "");
    }
    await api.call("POST", "/api/transcripts", { text: "Where do the invoices go?", role: "user", session_id: "s" });
    const [host] = buildSync({
        entryPoints: ["tests/mcp-host.ts"],
        bundle: true,
        format: "esm",
        write: false,
    }).outputFiles;
    let endpoint = "/mcp";
    const origin = await serve((incoming, outgoing) => {
        if (incoming.url === "/mcp") forward(incoming, outgoing, api.url + endpoint);
        else if (incoming.url === "/host.js") outgoing.setHeader("content-type", "text/javascript").end(host?.text);
        else outgoing.setHeader("content-type", "text/html").end('<script type="module" src="/host.js"></script>');
    });
    await page.goto(`${origin}/#query=invoices&key=${api.key}`);

    // Clients without MCP Apps show this.
    await expect(page.locator("pre")).toContainText("Invoices are archived");
    const app = page.frameLocator("iframe");
    const canvas = app.getByRole("img", { name: "Graph of" });
    await expect(canvas).toHaveAccessibleName("Graph of 3 memories and 2 links");
    await expect(app.locator("html")).toHaveAttribute("data-theme", "dark");
    await canvas.click(await drawn(canvas, ids[3] ?? ""));
    await expect(app.getByRole("list", { name: "Turns" })).toContainText("Where do the invoices go?");
    await expect(app.getByRole("main").getByRole("paragraph")).toHaveText(`Invoices are archived ${markup}`);
    await expect(app.locator(".injected")).toHaveCount(0);

    await app.getByLabel("Memory", { exact: true }).selectOption("Priya owns the budget");
    await app.getByRole("button", { name: "Expand" }).click();
    await expect(canvas).toHaveAccessibleName("Graph of 4 memories and 3 links");

    endpoint = "/mcp/agent";
    await page.reload();
    await expect(app.getByRole("list", { name: "Results" })).toContainText(`Invoices are archived ${markup}`);
    await expect(app.locator(".injected")).toHaveCount(0);
});
