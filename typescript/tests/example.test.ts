// The chat application of the guide, with the package installed from its archive.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFile, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { ADDRESS, connection, scriptedModel, WHERE } from "./support.ts";

const run = promisify(execFile);

await test("the example remembers its user", async (t) => {
    const [source, cwd] = [join(import.meta.dirname, ".."), await mkdtemp(join(tmpdir(), "waggle-chat-"))];
    t.after(() => rm(cwd, { recursive: true }));
    const archive = (await run("npm", ["pack", "--silent", source], { cwd })).stdout.trim();
    await run("npm", ["install", "--offline", "--no-audit", "--legacy-peer-deps", "--prefix", cwd, archive], { cwd });
    for (const name of ["ai", "@ai-sdk"])
        await symlink(join(source, "node_modules", name), join(cwd, "node_modules", name));
    await copyFile(join(source, "../docs/examples/chat.mts"), join(cwd, "chat.mts"));
    const { baseURL, requests } = await scriptedModel(t);
    const env = {
        WAGGLE_URL: connection.url,
        WAGGLE_KEY: connection.key,
        MODEL_URL: baseURL,
        MODEL: "scripted",
        MODEL_KEY: "dummy",
    };
    const say = async (user: string, line: string) => {
        const chat = run(process.execPath, ["chat.mts", user], { cwd, env });
        chat.child.stdin?.end(`Hello\n${line}\n`);
        assert.equal((await chat).stdout, "Done.\nDone.\n");
        return requests.at(-1) ?? "";
    };
    await say("ana", ADDRESS);
    assert.match(await say("ana", WHERE), /Quince/);
    assert.doesNotMatch(await say("ben", WHERE), /Quince/);
});
