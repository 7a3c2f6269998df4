import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { button, expect, signIn, test } from "./fixtures.ts";

const lines = (...records: object[]) => records.map((record) => JSON.stringify(record)).join("\n");
const said = (type: string, content: string) => ({ type, uuid: content, sessionId: "s", message: { content } });
const chat = (role: string, text: string) => ({ author: { role }, content: { parts: [text] } });

/** A file, and a text that it stores. */
const FILES: [string, string | Buffer, string][] = [
    [
        "log.jsonl",
        lines(...Array.from({ length: 250 }, (_, at) => said(at % 2 ? "assistant" : "user", `Ferry ${String(at)}`))),
        "Ferry 249",
    ],
    [
        "conversations.json",
        JSON.stringify([{ id: "c", mapping: { 1: { message: chat("user", "About barges") } } }]),
        "About barges",
    ],
    [
        "mem0.json",
        Buffer.from(`\ufeff${JSON.stringify({ results: [{ id: "1", memory: "Likes sleds" }] })}`, "utf16le"),
        "Likes sleds",
    ],
    ["memory.jsonl", lines({ type: "entity", name: "loom", observations: ["Weaves wool"] }), "Weaves wool"],
    ["AGENTS.md", "- Always oil the winch before use\r\n", "oil the winch"],
];

test("files of other products are imported as the CLI imports them", async ({ page, api }, { outputDir }) => {
    mkdirSync(outputDir, { recursive: true });
    const stored = async () => (await api.fetch("GET", "/api/graph/export")).text();
    const cli = (...args: string[]) => {
        const env = { HOME: outputDir, WAGGLE_URL: api.url, WAGGLE_KEY: api.key };
        return JSON.parse(
            execFileSync(process.env.WAGGLE_BIN ?? "", [...args, "--json"], { env, encoding: "utf8", stdio: "pipe" }),
        ) as Record<string, number>;
    };
    await signIn(page, api, "#page=transfer");
    for (const [name, content, text] of FILES) {
        writeFileSync(`${outputDir}/${name}`, content);
        await page.getByLabel("File", { exact: true }).setInputFiles(`${outputDir}/${name}`);
        await button(page, "Preview").click();
        if (name === "log.jsonl") {
            await expect(page.getByRole("alert")).toContainText("belongs to one project");
            await page.getByLabel("Into project").fill("p");
            await button(page, "Preview").click();
        }
        await expect(button(page, "Import")).toBeVisible();
        expect(await stored()).not.toContain(text);
        await button(page, "Import").click();
        await expect(page.getByRole("heading", { name: "Imported" })).toBeVisible();
        expect(await stored()).toContain(text);
        const again = cli("import", `${outputDir}/${name}`, "--project", "p");
        expect([name, again.nodes_created, again.transcript_records_written ?? 0]).toEqual([name, 0, 0]);
    }
});
