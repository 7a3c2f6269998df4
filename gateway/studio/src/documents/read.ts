// Turns a file into the text that an import takes. Word and PDF are converted in a worker, which can be stopped.
import { scriptUrl } from "../ui/script-url.ts";
import { captionsAsMarkdown } from "./captions.ts";
import type { Converted, Text } from "./converter.ts";
import { valuesAsMarkdown } from "./values.ts";

const TEXT_FILES = ["md", "markdown", "mdx", "txt", "text", "rst", "adoc", "asciidoc"];
const CONVERTERS = new Map([
    ["docx", "word.js"],
    ["pdf", "pdf.js"],
]);

const TEXT_CONVERTERS = new Map([
    ["csv", valuesAsMarkdown],
    ["vtt", captionsAsMarkdown],
]);
/** Only the command line reads these. */
const OTHER_FILES = ["pptx", "xlsx", "odt", "html", "htm"];

/** The server compares these with a page's last import. Raise a number whenever that converter's output changes. */
const READERS = new Map([
    ["docx", "Studio's Word reader 3"],
    ["pdf", "Studio's PDF reader 2"],
    ["csv", "Studio's CSV reader 2"],
    ["vtt", "Studio's reader of captions 2"],
]);

const extensionOf = (file: File) => /\.([^.]+)$/.exec(file.name)?.[1]?.toLowerCase() ?? "";

export const readerOf = (file: File) => READERS.get(extensionOf(file));

export const ACCEPTED = [...TEXT_FILES, ...READERS.keys()].map((extension) => `.${extension}`).join();

const FILE_BYTES_MAX = 100 * 2 ** 20;
const TEXT_BYTES_MAX = 2 ** 20;
const CONVERSION_SECONDS_MAX = 60;

/** UTF-8, UTF-16 with its mark, or else what Windows writes in Western languages. A browser cannot guess other charsets. */
function decode(bytes: Uint8Array): Text {
    const mark = bytes.subarray(0, 2).join();
    const charset = { "255,254": "utf-16le", "254,255": "utf-16be" }[mark] ?? "utf-8";
    if (charset === "utf-8" && bytes.includes(0)) throw new Error("This is no text file.");
    try {
        return { text: new TextDecoder(charset, { fatal: true }).decode(bytes), warnings: [] };
    } catch {
        const text = new TextDecoder("windows-1252").decode(bytes);
        // In Western languages, a letter beyond ASCII seldom follows another. In other scripts and in UTF-8, most do.
        const runs = text.match(/[^\0-\x7f]+/g) ?? [];
        const isWestern =
            runs.every((run) => run.length < 4) && 2 * runs.filter((run) => run.length > 1).length <= runs.length + 1;
        if (charset !== "utf-8" || !isWestern || /[\x80-\x9f]/.test(text))
            throw new Error("It is not in UTF-8, and its charset is uncertain. Save it as UTF-8.");
        return { text, warnings: ["It was read as Windows-1252. Save it as UTF-8 if its letters are wrong."] };
    }
}

async function convert(script: string, bytes: ArrayBuffer): Promise<Text> {
    const worker = new Worker(scriptUrl(script), { type: "module" });
    let timer: ReturnType<typeof setTimeout> | undefined;
    try {
        return await new Promise<Text>((resolve, reject) => {
            const fail = (message: string) => reject(new Error(message));
            timer = setTimeout(
                () => fail(`It could not be read within ${CONVERSION_SECONDS_MAX} seconds.`),
                CONVERSION_SECONDS_MAX * 1000,
            );
            worker.onerror = () =>
                fail("The reader for this kind of file did not start. Reload the page and try again.");
            worker.onmessage = ({ data }: MessageEvent<Converted>) => {
                if (data.text !== undefined) resolve({ text: data.text, warnings: data.warnings ?? [] });
                if (data.problem) fail(data.problem);
            };
            worker.postMessage(bytes, [bytes]);
        });
    } finally {
        clearTimeout(timer);
        worker.terminate();
    }
}

export async function readFile(file: File): Promise<Text> {
    const extension = extensionOf(file);
    const converter = CONVERTERS.get(extension);
    if (OTHER_FILES.includes(extension)) {
        throw new Error(
            "The command line reads this kind of file: waggle import --documents --project PROJECT --source NAME FILE",
        );
    }
    if (!READERS.has(extension) && !TEXT_FILES.includes(extension)) {
        throw new Error("Studio reads Word (.docx), PDF, CSV, .vtt, Markdown and text files. Save it as one of those.");
    }
    // These are read on the page's own thread.
    const bytesMax = converter ? FILE_BYTES_MAX : 8 * TEXT_BYTES_MAX;
    if (file.size > bytesMax) throw new Error(`It is larger than ${bytesMax / 2 ** 20} MiB.`);
    const bytes = await file.arrayBuffer();
    const read = converter ? await convert(converter, bytes) : decode(new Uint8Array(bytes));
    const warnings = new Set(read.warnings);
    const text = TEXT_CONVERTERS.get(extension)?.(read.text, warnings) ?? read.text;
    if (!text.trim())
        throw new Error(converter ? "It has no text. A scan needs text recognition first." : "It is empty.");
    if (new Blob([text]).size > TEXT_BYTES_MAX)
        throw new Error("It has more than 1 MiB of text. Divide it into several files.");
    return { ...read, text, warnings: [...warnings] };
}
