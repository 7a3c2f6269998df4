// Builds dist/, which is committed and embedded in the gateway. With --check, fails if dist/ is out of date instead.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { build } from "esbuild";

const result = await build({
    entryPoints: {
        studio: "src/studio.tsx",
        admin: "src/admin.tsx",
        relay: "src/auth/relay.ts",
        pdf: "src/documents/pdf.ts",
        "mcp-app": "src/mcp-app.tsx",
        style: "src/styles/index.css",
    },
    outdir: "dist",
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome120", "firefox120", "safari17"],
    legalComments: "none",
    lineLimit: 500,
    metafile: true,
    write: false,
});

const files = new Map(result.outputFiles.map((file) => [basename(file.path), file.text]));
for (const name of readdirSync("public")) files.set(name, readFileSync(`public/${name}`, "utf8"));

// An MCP App is a single resource, so its script and style sheet are inlined.
const script = files.get("mcp-app.js") ?? "";
if (/<\/script|<!--/i.test(script)) throw new Error("mcp-app.js contains text that would break its script element");
const page = (files.get("mcp-app.html") ?? "")
    .replace(
        "<!-- style -->",
        () => `<style id="__________cytoscape_stylesheet">${files.get("style.css") ?? ""}</style>`,
    )
    .replace("<!-- script -->", () => `<script type="module">${script}</script>`);
files.set("mcp-app.html", page);
files.delete("mcp-app.js");

const inputs = Object.keys(result.metafile.inputs);
const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []));
const licenses = [...packages].sort().map((directory) => {
    const name = readdirSync(directory).find((file) => /^licen[cs]e/i.test(file));
    if (!name) throw new Error(`${directory} has no license file`);
    return `== ${directory.replace(/.*node_modules\//, "")} ==\n\n${readFileSync(`${directory}/${name}`, "utf8").trim()}\n`;
});
files.set("licenses.txt", licenses.join("\n"));

mkdirSync("dist", { recursive: true });
for (const [name, text] of files) {
    if (!process.argv.includes("--check")) {
        writeFileSync(`dist/${name}`, text);
    } else if (readFileSync(`dist/${name}`, "utf8") !== text) {
        console.error(`dist/${name} is out of date; run scripts/test-studio.sh --update`);
        process.exitCode = 1;
    }
}
