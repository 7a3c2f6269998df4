// Turns a file into the text that an import takes. The gateway converts all but PDF, which is read in a worker that can be stopped.
import { ApiError, patiently, request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { count, words } from "../ui/format.ts";
import { scriptUrl } from "../ui/script-url.ts";
import type { Converted, Text } from "./converter.ts";

const EXTENSIONS = "docx odt pptx xlsx csv pdf html htm vtt md markdown mdx txt text rst adoc asciidoc".split(" ");
/** The server compares this with a page's last import. Raise the number whenever the reader's output changes. */
const PDF_READER = "Studio's PDF reader 2";

export const ACCEPTED = EXTENSIONS.map((extension) => `.${extension}`).join();

const FILE_BYTES_MAX = 100 * 2 ** 20;
const TEXT_BYTES_MAX = 2 ** 20;
const CONVERSION_SECONDS_MAX = 60;

export const needsCharset = (error: unknown) => error instanceof ApiError && error.field === "encoding";

async function readPdf(bytes: ArrayBuffer): Promise<Text> {
    const worker = new Worker(scriptUrl("pdf.js"), { type: "module" });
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

interface Place {
    project: string;
    source: string;
    /** The file's charset, if it is not Unicode. */
    encoding?: string;
}

export async function readFile(file: File, place: Place): Promise<Text & { reader?: string }> {
    const extension = /\.([^.]+)$/.exec(file.name)?.[1]?.toLowerCase() ?? "";
    if (!EXTENSIONS.includes(extension)) {
        throw new Error("Studio does not read this kind of file. Save it as .docx, .xlsx, .pptx, PDF or text.");
    }
    if (file.size > FILE_BYTES_MAX) throw new Error(`It is larger than ${FILE_BYTES_MAX / 2 ** 20} MiB.`);
    if (extension === "pdf") {
        const read = await readPdf(await file.arrayBuffer());
        if (!read.text.trim()) throw new Error("It has no text. A scan needs text recognition first.");
        if (new Blob([read.text]).size > TEXT_BYTES_MAX)
            throw new Error("It has more than 1 MiB of text. Divide it into several files.");
        return { ...read, reader: PDF_READER };
    }
    const options = { query: { ...place, path: file.name }, body: file };
    const read = await patiently(() => request<Schemas["ConvertedDocument"]>("POST", "api/sources/convert", options));
    if (!read.text.trim()) throw new Error("It is empty.");
    const warnings = read.warnings.map((warning) => `${warning.startsWith("sheet ") ? "Its" : "It"} ${warning}.`);
    const leftOut = Object.entries(read.left_out).map(([kind, parts]) => count(parts, words(kind)));
    if (leftOut.length) warnings.push(`Left out: ${leftOut.join(", ")}.`);
    return { ...read, warnings };
}
