// A section outside its page, and what it shares with the page's view.
import { useCallback } from "preact/hooks";
import type { FullMemory } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { Markdown, PageLinks } from "../ui/Markdown.tsx";
import { href, navigate, toDocument } from "../ui/route.ts";
import { pagesOf, UPLOADS, type Page } from "./api.ts";
import { linkedPath } from "./links.ts";
import { bodyOf } from "./sections.ts";

/** Resolves the links in `sections` to other pages of their source. */
export function usePageLinks(page: Page | undefined, sections: { content: string }[] = []) {
    const { project = "", source = "" } = page ?? {};
    const hasLinks = sections.some(({ content }) => content.includes("]("));
    const neighbours = useLoad(
        useCallback(async () => (hasLinks ? pagesOf(project, source) : []), [project, source, hasLinks]),
    );
    const paths = neighbours.data?.map(({ path }) => path) ?? [];
    return (address: string) => {
        const path = page && linkedPath(address, page.path, paths);
        return path && href(toDocument(project, source, path));
    };
}

export function Maintained({ page: { source } }: { page: Page }) {
    if (source === UPLOADS) return null;
    return (
        <p class="notice">
            This page is maintained in {source ? `“${source}”` : "a folder that somebody imported"}. Change its file
            there, and the next import updates it here.
        </p>
    );
}

export function SectionText({ memory, page }: { memory: FullMemory; page: Page }) {
    const linkTo = usePageLinks(page, [memory]);
    const open = () => navigate(toDocument(page.project, page.source, memory.label));
    return (
        <PageLinks.Provider value={linkTo}>
            <div class="row">
                <button type="button" class="primary" onClick={open}>
                    Open document
                </button>
            </div>
            <div class="note-text section-text">
                <Markdown text={bodyOf(memory)} />
            </div>
            <Maintained page={page} />
        </PageLinks.Provider>
    );
}
