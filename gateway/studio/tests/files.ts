// Files to upload, made in each run so that their text stands in the test.
import { execFileSync } from "node:child_process";
import type { Page } from "@playwright/test";

export const file = (name: string, content: Buffer | string) => ({
    name,
    mimeType: "application/octet-stream",
    buffer: Buffer.from(content),
});

const ZIP = `
import io, sys, zipfile
out = io.BytesIO()
with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
    archive.writestr("word/document.xml", sys.stdin.buffer.read())
sys.stdout.buffer.write(out.getvalue())`;

const paragraph = (text: string, properties = "") =>
    `<w:p><w:pPr>${properties}</w:pPr><w:r><w:t>${text.replaceAll("<", "&lt;")}</w:t></w:r></w:p>`;
const row = (cells: string[]) => `<w:tr>${cells.map((cell) => `<w:tc>${paragraph(cell)}</w:tc>`).join("")}</w:tr>`;

/** Each heading has a paragraph or a table. */
export function wordFile(name: string, sections: Record<string, string | string[][]>) {
    const parts = Object.entries(sections).flatMap(([heading, body]) => [
        paragraph(heading, '<w:outlineLvl w:val="1"/>'),
        typeof body === "string" ? paragraph(body) : `<w:tbl>${body.map(row).join("")}</w:tbl>`,
    ]);
    const namespace = "http://schemas.openxmlformats.org/wordprocessingml/2006/main";
    const input = `<w:document xmlns:w="${namespace}"><w:body>${parts.join("")}</w:body></w:document>`;
    return file(name, execFileSync("python3", ["-c", ZIP], { input }));
}

/** Prints `html` in another tab. */
export async function pdfFile(page: Page, name: string, html: string) {
    const tab = await page.context().newPage();
    await tab.setContent(html);
    const printed = await tab.pdf();
    await tab.close();
    return file(name, printed);
}
