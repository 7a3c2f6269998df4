// Opens the view of each JSON line on stdin, and prints a line when the view has loaded. scripts/bench-interfaces.py times them.
import { execFileSync } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium, type Request } from "@playwright/test";

/** A view is loaded when no request has been open for this long. The caller subtracts it. */
const QUIET_MS = 100;
const LOADING_MS_MAX = 20_000;

const executablePath = process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"]).toString().trim();
const browser = await chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic"] });
const page = await browser.newPage();
const open = new Set<Request>();
const ended: string[] = [];
let changedAt = 0;

page.on("request", (request) => open.add(request));
function end(request: Request): void {
    open.delete(request);
    changedAt = performance.now();
    ended.push(`${new URL(request.url()).pathname} ${request.timing().responseEnd.toFixed()} ms`);
}
page.on("requestfinished", end);
page.on("requestfailed", end);
// Studio reads no body of a refusal, so that request never finishes.
page.on("response", (response) => {
    if (!response.ok()) end(response.request());
});

async function show(view: string): Promise<void> {
    ended.length = 0;
    await page.evaluate((hash) => (location.hash = hash), view);
    changedAt = performance.now();
    const deadline = changedAt + LOADING_MS_MAX;
    while (open.size > 0 || performance.now() - changedAt < QUIET_MS) {
        const urls = [...open].map((request) => request.url());
        if (performance.now() > deadline) throw new Error(`${view} still loads ${urls.join()} after ${ended.join()}`);
        await sleep(2);
    }
}

await page.goto(`${process.env.WAGGLE_URL ?? ""}/studio/#page=sign-ins`);
await page.getByLabel("API key").fill(process.env.WAGGLE_KEY ?? "");
await page.keyboard.press("Enter");
await page.getByRole("button", { name: "Sign out" }).waitFor();
for await (const line of createInterface({ input: process.stdin })) {
    await show((JSON.parse(line) as { view: string }).view);
    console.log(ended.join(", "));
}
await browser.close();
