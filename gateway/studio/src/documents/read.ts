// Turns a file into the text that an import takes. Word and PDF are converted in a worker, which can be stopped.
import { scriptUrl } from "../ui/script-url.ts";
import type { Converted } from "./converter.ts";

const TEXT_FILES = ["md", "markdown", "mdx", "txt", "text", "rst", "adoc", "asciidoc"];
const CONVERTERS = new Map([
    ["docx", "word.js"],
    ["pdf", "pdf.js"],
]);

/** The server compares these with a page's last import. Raise a number whenever that converter's output changes. */
const READERS = new Map([
    ["docx", "Studio's Word reader 1"],
    ["pdf", "Studio's PDF reader 1"],
]);

const extensionOf = (file: File) => /\.([^.]+)$/.exec(file.name)?.[1]?.toLowerCase() ?? "";

export const readerOf = (file: File) => READERS.get(extensionOf(file));

export const ACCEPTED = [...TEXT_FILES, ...CONVERTERS.keys()].map((extension) => `.${extension}`).join();

const FILE_BYTES_MAX = 100 * 2 ** 20;
const TEXT_BYTES_MAX = 2 ** 20;
const CONVERSION_SECONDS_MAX = 60;

/** UTF-8, UTF-16 with its mark, or else what Windows writes in Western languages. */
function decode(bytes: Uint8Array): string {
    const mark = bytes.subarray(0, 2).join();
    if (mark === "255,254") return new TextDecoder("utf-16le").decode(bytes);
    if (mark === "254,255") return new TextDecoder("utf-16be").decode(bytes);
    if (bytes.includes(0)) throw new Error("This is no text file.");
    try {
        return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    } catch {
        return new TextDecoder("windows-1252").decode(bytes);
    }
}

async function convert(script: string, bytes: ArrayBuffer): Promise<string> {
    const worker = new Worker(scriptUrl(script), { type: "module" });
    let timer: ReturnType<typeof setTimeout> | undefined;
    try {
        return await new Promise<string>((resolve, reject) => {
            const fail = (message: string) => reject(new Error(message));
            timer = setTimeout(
                () => fail(`It could not be read within ${CONVERSION_SECONDS_MAX} seconds.`),
                CONVERSION_SECONDS_MAX * 1000,
            );
            worker.onerror = () =>
                fail("The reader for this kind of file did not start. Reload the page and try again.");
            worker.onmessage = ({ data }: MessageEvent<Converted>) => {
                if (data.text !== undefined) resolve(data.text);
                if (data.problem) fail(data.problem);
            };
            worker.postMessage(bytes, [bytes]);
        });
    } finally {
        clearTimeout(timer);
        worker.terminate();
    }
}

export async function readFile(file: File): Promise<string> {
    const extension = extensionOf(file);
    const converter = CONVERTERS.get(extension);
    if (!converter && !TEXT_FILES.includes(extension)) {
        throw new Error("Studio reads Word (.docx), PDF, Markdown and text files. Save it as one of those.");
    }
    if (file.size > FILE_BYTES_MAX) throw new Error("It is larger than 100 MiB.");
    const bytes = await file.arrayBuffer();
    const text = converter ? await convert(converter, bytes) : decode(new Uint8Array(bytes));
    if (!text.trim())
        throw new Error(converter ? "It has no text. A scan needs text recognition first." : "It is empty.");
    if (new Blob([text]).size > TEXT_BYTES_MAX)
        throw new Error("It has more than 1 MiB of text. Divide it into several files.");
    return text;
}
