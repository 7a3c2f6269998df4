// The worker that reads a PDF's text, with a form feed after each page.
import { getDocument, PasswordResponses } from "pdfjs-dist/legacy/build/pdf.mjs";
// This lets the library parse in this thread, instead of starting another worker.
import "pdfjs-dist/legacy/build/pdf.worker.mjs";
import { serve } from "./converter.ts";

class Unsupported extends Error {}

const wanted = new Set<string>();

/** Nothing is fetched. Fonts only draw, but without a character map some text would be missing unnoticed. */
class NoData {
    fetch({ kind }: { kind: string }): Promise<never> {
        wanted.add(kind);
        return Promise.reject(new Unsupported(kind));
    }
}

async function textOf(data: ArrayBuffer): Promise<string> {
    const options = { data, BinaryDataFactory: NoData, useWorkerFetch: false, disableFontFace: true, verbosity: 0 };
    const file = await getDocument(options).promise;
    let text = "";
    for (let number = 1; number <= file.numPages; number++) {
        const page = await file.getPage(number);
        for (const item of (await page.getTextContent()).items) {
            if ("str" in item) text += item.hasEOL ? `${item.str}\n` : item.str;
        }
        text += "\n\f";
        page.cleanup();
    }
    if (wanted.has("cMapUrl")) throw new Unsupported();
    return text;
}

serve(textOf, (error) => {
    if (error instanceof Unsupported)
        return "Studio cannot read the characters of one of its fonts. Upload it as a Word file.";
    const isLocked = error instanceof Error && "code" in error && error.code === PasswordResponses.NEED_PASSWORD;
    return isLocked ? "It needs a password. Save a copy without one." : "It is damaged, or is no PDF file.";
});
