// usage: WAGGLE_BIN=... node scripts/bench-people.ts FOLDER [MEMORIES]
// Checks and times Overview, People and the filters for a tenant of 50 people, and saves screenshots in FOLDER.
// A time runs from the action until Playwright sees the content, so it includes Playwright's own round trips.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { chromium, expect as baseExpect, type Locator, type Page } from "@playwright/test";
import config from "../playwright.config.ts";
import { createKey, startDev, type Api, type Site } from "../tests/dev-server.ts";

const NAMES = ["Ada", "Bo", "Chen", "Dara", "Emil", "Farah", "Goran", "Hana", "Ivo", "Jun"].flatMap((first) =>
    ["Berg", "Costa", "Diallo", "Novak", "Sato"].map((last) => `${first} ${last}`),
);
/** The first to import, so that a list from the newest has to pass everybody else's records. */
const AUTHOR = "Ada Berg";
const GROUPS = ["payments", "platform", "search", "support", "web"];
const SCOPES = ["graph:read", "graph:write"];
const CONVERSATIONS_EACH = 4;
const BATCH = 1000;
const ROUNDS = 5;
const TIMEOUT_MS = 120_000;
const DESKTOP = { width: 1440, height: 860 };

const expect = baseExpect.configure({ timeout: TIMEOUT_MS });
const [folder = "", size = "100000"] = process.argv.slice(2);
const memories = Number(size);
if (!folder || !Number.isInteger(memories) || memories < NAMES.length) {
    console.error(`usage: node scripts/bench-people.ts FOLDER [MEMORIES, at least ${NAMES.length}]`);
    process.exit(2);
}

const firstMemoryOf = (person: number) => Math.floor((memories * person) / NAMES.length);

async function importShare(api: Api, person: number, project?: string): Promise<void> {
    const send = (records: object) =>
        api.call("POST", "/api/graph/import", { schema_version: 7, nodes: [], edges: [], ...records });
    const end = firstMemoryOf(person + 1);
    for (let offset = firstMemoryOf(person); offset < end; offset += BATCH) {
        const nodes = Array.from({ length: Math.min(BATCH, end - offset) }, (_, index) => {
            const content = `Service ${offset + index} is monitored`;
            return { id: randomUUID(), project, label: content, content, node_type: "fact" };
        });
        await send({ nodes });
    }
    const transcripts = Array.from({ length: CONVERSATIONS_EACH }, (_, index) => ({
        id: randomUUID(),
        project,
        session_id: `session-${person}-${index}`,
        turn_index: 0,
        role: "user",
        transcript_text: `What changed in release ${person}.${index}?`,
    }));
    await send({ transcripts });
}

/** Returns the administrator, once the overview has everybody's use. */
async function populate(dev: Site): Promise<Api> {
    const admin = await createKey(dev, "acme", [...SCOPES, "admin:read", "admin:write"], AUTHOR);
    const team: Api[] = [];
    for (const [index, name] of NAMES.entries()) {
        console.error(`importing as ${name}, ${index + 1} of ${NAMES.length}`);
        const api = name === AUTHOR ? admin : await createKey(dev, "acme", SCOPES, name);
        const group = GROUPS[index % GROUPS.length];
        const { person } = await api.call<{ person: { id: string } }>("GET", "/api/me");
        await admin.call("PATCH", `/api/people/${person.id}`, { groups: [group] });
        await importShare(api, index, group);
        team.push(api);
    }
    console.error("recalling");
    for (const [index, api] of team.entries()) {
        for (let other = 0; other <= index % 7; other++)
            await api.tool("query_graph", { query: `Service ${firstMemoryOf(other)}` });
    }
    await expect(async () => {
        const { days } = await admin.call<{ days: { person: { id: string }; recalls: number }[] }>("GET", "/api/usage");
        expect(new Set(days.filter(({ recalls }) => recalls).map(({ person }) => person.id)).size).toBe(NAMES.length);
        const { people } = await admin.call<{ people: { last_used_at?: string }[] }>("GET", "/api/people");
        expect(people.filter(({ last_used_at }) => last_used_at)).toHaveLength(NAMES.length);
    }).toPass({ timeout: TIMEOUT_MS });
    return admin;
}

async function photograph(page: Page, view: string): Promise<void> {
    for (const [name, colorScheme, viewport] of [
        ["narrow", "light", { width: 390, height: 844 }],
        ["dark", "dark", DESKTOP],
        ["light", "light", DESKTOP],
    ] as const) {
        await page.setViewportSize(viewport);
        await page.emulateMedia({ colorScheme });
        await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
        await page.screenshot({ path: join(folder, `${view}-${name}.png`), fullPage: view === "overview" });
    }
}

/** Times a reload of the page `id` until `shown` appears or, given a `filter`, from that action on the loaded page. */
async function measure(page: Page, view: string, id: string, shown: Locator, filter?: () => Promise<unknown>) {
    const times: number[] = [];
    const url = new URL(`#page=${id}`, page.url()).href;
    for (let round = 0; round < ROUNDS; round++) {
        await page.goto("about:blank");
        let start = performance.now();
        await page.goto(url, { waitUntil: "commit" });
        if (filter) {
            await page.locator("tbody tr, .lines .title").first().waitFor();
            start = performance.now();
            await filter();
        }
        await expect.poll(() => shown.count(), { intervals: [10] }).toBeGreaterThan(0);
        times.push(Math.round(performance.now() - start));
    }
    times.sort((a, b) => a - b);
    console.log(
        JSON.stringify({ view, memories, min_ms: times[0], median_ms: times[ROUNDS >> 1], max_ms: times.at(-1) }),
    );
    await expect(page.locator(".spinner, [role=alert]")).toHaveCount(0);
    await photograph(page, view);
}

async function visit(page: Page): Promise<void> {
    const rows = (label: string) => page.locator(`table[aria-label="${label}"] tbody tr`);
    const text = (content: string) => page.getByText(content, { exact: true });
    const choose = (name: string, label: string) => () =>
        page.locator(`select[aria-label="${name}"]`).selectOption({ label });

    await measure(page, "overview", "overview", rows("Most recalled memories"));
    await expect(page.getByRole("region", { name: "Connected" })).toContainText("50 of 50 people");
    await expect(text("50 people")).toBeVisible();
    await expect(page.getByText(/^[1-9][\d,]* of [\d,]+ recalled$/)).toBeVisible();
    await expect(rows("Most recalled memories").first()).toContainText("is monitored");
    await measure(
        page,
        "overview-90-days",
        "overview",
        rows("Activity").locator("td:nth-of-type(92)"),
        choose("Period", "Last 90 days"),
    );

    await measure(page, "people", "people", rows("People"));
    await expect(rows("People").getByRole("link")).toHaveText(NAMES);
    await measure(page, "people-by-group", "people", text("10 people"), choose("Group", "payments"));
    await expect(rows("People")).toHaveText(Array<RegExp>(10).fill(/payments/));
    await measure(page, "people-search", "people", text("1 person"), () =>
        page.getByLabel("Search people").fill(AUTHOR),
    );
    await expect(rows("People")).toContainText(AUTHOR);

    const byAuthor = choose("Author", AUTHOR);
    const written = (length: number) => Array<RegExp>(length).fill(new RegExp(AUTHOR));
    await measure(page, "memories-by-author", "memories", rows("Notes").first().filter({ hasText: AUTHOR }), byAuthor);
    await expect(rows("Notes")).toHaveText(written(Math.min(100, firstMemoryOf(1))));
    await measure(page, "conversations", "conversations", text(`${CONVERSATIONS_EACH * NAMES.length} chats`));
    await measure(page, "conversations-by-author", "conversations", text(`${CONVERSATIONS_EACH} chats`), byAuthor);
    await expect(page.locator(".lines > li:has(.title)")).toHaveText(written(CONVERSATIONS_EACH));
}

const browser = await chromium.launch(config.use?.launchOptions);
const dev = await startDev();
try {
    const { key } = await populate(dev);
    const page = await browser.newPage({ viewport: DESKTOP });
    page.setDefaultTimeout(TIMEOUT_MS);
    await page.goto(`${dev.url}/studio/`);
    await page.getByLabel("API key").fill(key);
    await page.keyboard.press("Enter");
    await page.getByRole("navigation").waitFor();
    await visit(page);
} finally {
    await browser.close();
    await dev.stop();
}
