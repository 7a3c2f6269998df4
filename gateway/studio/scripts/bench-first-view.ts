// usage: WAGGLE_BIN=... node scripts/bench-first-view.ts
// Times Studio's first view, from a reload until the list is drawn, for a small and a large tenant of one `waggle dev`.
import { randomUUID } from "node:crypto";
import { chromium } from "@playwright/test";
import config from "../playwright.config.ts";
import { createKey, startDev } from "../tests/dev-server.ts";

const SIZES = [1000, 100_000];
const BATCH = 1000;
const ROUNDS = 15;

/** A backup in which every memory links to one of ten hubs. */
function backup(offset: number): object {
    const nodes = Array.from({ length: BATCH }, (_, index) => {
        const content = `Service ${offset + index} is monitored`;
        return { id: randomUUID(), label: content, content, node_type: "fact" };
    });
    const edges = nodes.slice(10).map(({ id }, index) => ({
        id: randomUUID(),
        source_id: id,
        target_id: nodes[index % 10]?.id,
        relationship: "relates_to",
    }));
    return { schema_version: 7, nodes, edges };
}

const dev = await startDev();
try {
    const browser = await chromium.launch(config.use?.launchOptions);
    const tenants = [];
    for (const size of SIZES) {
        const api = await createKey(dev, `size-${size}`, ["graph:read", "graph:write"]);
        console.error(`importing ${size} memories`);
        for (let offset = 0; offset < size; offset += BATCH)
            await api.call("POST", "/api/graph/import", backup(offset));
        const page = await browser.newPage();
        await page.goto(`${dev.url}/studio/#page=memories`);
        await page.getByLabel("API key").fill(api.key);
        await page.keyboard.press("Enter");
        await page.getByRole("table", { name: "Notes" }).waitFor();
        tenants.push({ size, page, times: [] as number[] });
    }
    // The tenants alternate, so that background work such as embedding slows both alike.
    for (let round = 0; round < ROUNDS; round++) {
        for (const { page, times } of tenants) {
            await page.reload({ waitUntil: "commit" });
            const drawn = await page.waitForFunction(() => document.querySelector("tbody tr") && performance.now());
            times.push(Number(await drawn.jsonValue()));
        }
    }
    for (const { size, times } of tenants) {
        const sorted = times.map(Math.round).sort((a, b) => a - b);
        console.log(
            JSON.stringify({
                memories: size,
                min_ms: sorted[0],
                median_ms: sorted[ROUNDS >> 1],
                max_ms: sorted.at(-1),
            }),
        );
    }
    await browser.close();
} finally {
    await dev.stop();
}
