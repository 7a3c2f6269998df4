// A project's sources, their pages, and the changes that Studio makes to them.
import { patiently, request } from "../api/client.ts";
import type { FullMemory, Schemas } from "../api/types.ts";
import { EVERYWHERE } from "../context/load.ts";
import { readFile } from "./read.ts";

/** The source of the files that people drop into Studio. */
export const UPLOADS = "Uploads";

const SOURCES_MAX = 50;

export type Page = Schemas["StoredPage"] & { project: string; source: string };

export async function pagesOf(project: string, source: string, path?: string): Promise<Page[]> {
    const query = { project, source, path };
    const { pages } = await request<Schemas["Pages"]>("GET", "api/sources/pages", { query });
    return pages.map((page) => ({ ...page, project, source }));
}

/** The uploaded page of this name, however its accents are encoded. */
export async function namesakeOf(project: string, name: string): Promise<Page | undefined> {
    for (const path of new Set([name.normalize("NFC"), name.normalize("NFD")])) {
        const pages = await patiently(() => pagesOf(project, UPLOADS, path));
        if (pages[0]) return pages[0];
    }
    return undefined;
}

/** The pages with these names that a project gets from its folders. An upload does not replace those. */
export async function importedNamesakes(project: string, names: string[]): Promise<Page[]> {
    if (!names.length) return [];
    const query = { project: project === EVERYWHERE ? "" : project };
    const { sources } = await request<Schemas["Sources"]>("GET", "api/sources", { query });
    const folders = sources.filter((one) => one.source !== UPLOADS && (project !== EVERYWHERE || !one.project));
    const found = [];
    for (const { source } of folders.slice(0, SOURCES_MAX)) {
        const pages = await patiently(() => pagesOf(project, source));
        found.push(...pages.filter(({ path }) => names.includes(path.normalize("NFC").split("/").at(-1) ?? "")));
    }
    return found;
}

/** Without a project, these are the pages of all sources that have a name. */
export async function loadPages(project: string): Promise<{ pages: Page[]; isCut: boolean }> {
    const query = { project: project === EVERYWHERE ? "" : project };
    const listed = await request<Schemas["Sources"]>("GET", "api/sources", { query });
    let sources: Pick<Schemas["Source"], "project" | "source">[] = listed.sources;
    if (project === EVERYWHERE) sources = sources.filter((source) => !source.project);
    if (project) sources.push({ project, source: "" });
    const pages = [];
    for (const { project: own, source } of sources.slice(0, SOURCES_MAX)) {
        pages.push(...(await patiently(() => pagesOf(own || EVERYWHERE, source))));
    }
    return { pages, isCut: sources.length > SOURCES_MAX };
}

export async function loadSections({ project, source, key }: Page) {
    const query = { project, source, page: key };
    return request<Schemas["PageSections"]>("GET", "api/sources/sections", { query });
}

/** The pages that a section with this label can belong to, the longest path first. */
export function fittingPages(pages: Page[], label: string): Page[] {
    return pages.filter(({ path }) => `${label} `.startsWith(`${path} `)).sort((a, b) => b.path.length - a.path.length);
}

/** The page that has this memory as a section. A memory in full names no source, and two sources can have the same path. */
export async function pageOfSection({ id, label, content, project = "" }: FullMemory): Promise<Page | undefined> {
    if (!content.startsWith(`${label}\n`) && !label.includes(" › ")) return undefined;
    const { sources } = await request<Schemas["Sources"]>("GET", "api/sources", { query: { project } });
    const names = sources.filter((one) => one.project === project).map(({ source }) => source);
    // A label nearly always has the path before its headings, which saves listing the sources.
    for (const path of [label.split(" › ")[0], undefined]) {
        for (const source of [...names.slice(0, SOURCES_MAX), ...(path ? [""] : [])]) {
            const pages = await pagesOf(project || EVERYWHERE, source, source ? path : undefined);
            for (const page of fittingPages(pages, label)) {
                if ((await loadSections(page)).sections.some((section) => section.id === id)) return page;
            }
        }
    }
    return undefined;
}

export const removePage = ({ project, source, key }: Page) =>
    request<Schemas["PagesRemoved"]>("POST", "api/sources/remove", { body: { project, source, pages: [key] } });

export type Held = Schemas["HeldText"];

export interface Uploaded {
    /** What to tell the person. */
    notes: string[];
    /** The text that was not stored, and waits for a release. */
    held?: Held;
}

export interface UploadOptions {
    /** The page whose place the file takes. */
    replaced?: Page;
    /** Stores its held text too. */
    release?: true;
    encoding?: string;
}

/** Stores a file as the page with its name. */
export async function upload(project: string, file: File, options: UploadOptions): Promise<Uploaded> {
    const { replaced, release, encoding } = options;
    const path = file.name.normalize("NFC");
    const { text, warnings, reader } = await readFile(file, { project, source: UPLOADS, encoding });
    const namesake = await namesakeOf(project, path);
    if (replaced && namesake && namesake.key !== replaced.key) {
        throw new Error("Another document here has this name. Rename the file, or replace that one.");
    }
    const renamed = namesake ? undefined : replaced;
    const committed_at = new Date(Math.min(file.lastModified, Date.now())).toISOString();
    const files = [{ path: namesake?.path ?? path, text, committed_at, reader, release }];
    const body = { project, source: UPLOADS, files, missing: renamed ? [renamed.key] : [] };
    const { pages } = await patiently(() => request<Schemas["PagesImported"]>("POST", "api/sources/import", { body }));
    const [page] = pages;
    if (!page || page.refusal) throw new Error(page?.refusal);
    if (page.is_draft) throw new Error("It is marked as a draft, so nothing of it was stored.");
    const held = page.held?.released ? undefined : (page.held ?? undefined);
    if (held?.keeps_page) {
        const why =
            held.reason === "may_be_erased"
                ? "Its new text may be what somebody has erased."
                : "It was read differently before, and what was corrected or erased in it cannot be found again.";
        return { notes: ["The stored document stays as it is.", why], held };
    }
    // Only now, so that a file that cannot be read costs nothing.
    if (renamed && !page.renamed_from) await removePage(renamed);
    const isChanged = !!(page.created ?? page.updated ?? page.removed ?? page.returned ?? page.renamed_from);
    const replacement = isChanged ? "Replaced. Agents now get only the new text." : "It has not changed.";
    const notes = held
        ? ["Some text is held and not stored, because it may be what somebody has erased."]
        : [release ? "Stored with its held text." : (namesake ?? replaced) ? replacement : "Added."];
    notes.push(...warnings);
    // The last warning then names the command that releases the text.
    notes.push(...(page.warnings ?? []).slice(0, held ? -1 : undefined));
    if (page.conflicts?.some(({ reason }) => reason !== "erased"))
        notes.push("Where somebody had corrected a section that the file changes, the file’s text holds now.");
    if (page.has_copy) notes.push("The project also has this page from elsewhere.");
    if (page.conflicts?.some(({ reason }) => reason === "erased")) notes.push("What was deleted or erased stays out.");
    return { notes, held };
}
