import { createKey } from "./dev-server.ts";
import { expect, expectAccessible, signIn, test } from "./fixtures.ts";

const PROJECT = "git.example/acme/charts";
const FILLER = "The buoy has a light, and it was drawn on the chart with the usual symbol for it.\n\n".repeat(12);

test("matches are grouped, highlighted and filtered, and open where they are", async ({ page, api, dev, tenant }) => {
    const ben = await createKey(dev, tenant, ["graph:read", "graph:write"], "Ben");
    const say = (user_message: string, assistant_response: string) =>
        ben.tool("observe_conversation", { project: PROJECT, session_id: "long", user_message, assistant_response });
    for (let n = 0; n < 6; n++) await say(`draw buoy ${n}`, FILLER);
    const cause = "The **tide gauge drifts because its crystal is warm**, see `gauge.rs`.";
    await say(
        "why does the tide gauge drift?",
        `${FILLER}${cause}\n\n\`\`\`\n${"let unrelated = 1;\n".repeat(40)}\`\`\`\n\n${FILLER}`,
    );
    await api.tool("observe_conversation", {
        project: PROJECT,
        session_id: "old",
        user_message: "did the old tide gauge drift?",
        assistant_response: "The tide gauge of 1990 drifted too.",
        observed_at: "2020-01-01T00:00:00Z",
    });

    await signIn(page, api, `#page=search&q=tide+gauges+drifting&project=${PROJECT}`);
    const results = page.getByRole("list", { name: "Results" }).locator("> li");
    const talks = results.filter({ hasText: "Open conversation" });
    await expect(talks).toHaveCount(2);
    const answer = talks.locator(".passage").filter({ hasText: "crystal" });
    await expect(answer).toHaveText(/^The \*\*tide gauge drifts because its crystal is warm\*\*, see `gauge.rs`\./);
    await expect(answer.locator("mark")).toContainText(["tide", "gauge", "drifts"]);
    await expectAccessible(page);

    await page.getByLabel("Person").selectOption("You");
    await expect(talks).toHaveText([/1990/]);
    await page.getByLabel("Period").selectOption("Last 7 days");
    await expect(talks).toHaveCount(0);
    await page.getByLabel("Person").selectOption("Anybody");
    await expect(talks).toHaveText([/^Ben/]);

    await talks.getByRole("link", { name: "Open conversation" }).click();
    const opened = page.getByRole("list", { name: "Turns" }).locator('[aria-current="true"]');
    await expect(opened).toContainText("tide gauge");
    await expect(opened).toBeInViewport();
});

test("the matches can be ordered by time", async ({ page, api }) => {
    const say = (user_message: string, observed_at: string) =>
        api.tool("observe_conversation", {
            session_id: observed_at,
            user_message,
            assistant_response: "Hm.",
            observed_at,
        });
    await say("tide gauge drift?", "2020-01-01T00:00:00Z");
    await say("is the ferry late because of the tide, or because of the fog?", "2024-01-01T00:00:00Z");
    await signIn(page, api, "#page=search&q=tide+gauge+drift");
    const results = page.getByRole("list", { name: "Results" }).locator("> li");
    await expect(results).toHaveText([/gauge/, /ferry/]);
    await page.getByLabel("Order").selectOption("Newest first");
    await expect(results).toHaveText([/ferry/, /gauge/]);
});

test("a slash opens the search from any page, ready for typing", async ({ page, api }) => {
    await api.store("The office is in Berlin");
    await signIn(page, api, "#page=trash");
    await page.keyboard.press("/");
    await expect(page.getByRole("searchbox")).toBeFocused();
    await page.keyboard.type("office\n");
    await expect(page.getByRole("list", { name: "Results" })).toContainText("Berlin");
});
