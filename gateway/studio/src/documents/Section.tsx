// A section outside its page, and what it shares with the page's view.
import { useCallback } from "preact/hooks";
import type { FullMemory } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { PageLinks } from "../ui/Markdown.tsx";
import { href, navigate, toDocument } from "../ui/route.ts";
import { StoredText } from "../ui/StoredText.tsx";
import { pagesOf, UPLOADS, type Page } from "./api.ts";
import { decoded, linkedPath } from "./links.ts";
import { bodyOf } from "./sections.ts";

/** Resolves the links in `sections` to other pages of their source. */
export function usePageLinks(page: Page | undefined, sections: { content: string }[] = []) {
    const { project = "", source = "" } = page ?? {};
    const hasLinks = sections.some(({ content }) => /\][(:]/.test(content));
    const neighbours = useLoad(
        useCallback(async () => (hasLinks ? pagesOf(project, source) : []), [project, source, hasLinks]),
    );
    const paths = neighbours.data?.map(({ path }) => path) ?? [];
    return (address: string) => {
        const path = address.startsWith("#") ? page?.path : page && linkedPath(address, page.path, paths);
        return path && href({ ...toDocument(project, source, path), heading: decoded(address.split("#")[1] ?? "") });
    };
}

export function Maintained({ page: { source }, original }: { page: Page; original?: string }) {
    if (source === UPLOADS && !original) return null;
    return (
        <p class="notice">
            {source !== UPLOADS && (
                <span>
                    This page is maintained in {source ? `“${source}”` : "a folder that somebody imported"}. Change its
                    file there, and the next import updates it here.
                </span>
            )}
            {original && (
                <a href={original} title={original} target="_blank" rel="noopener noreferrer">
                    Open the original
                </a>
            )}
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
                <StoredText text={bodyOf(memory)} path={page.path} />
            </div>
            <Maintained page={page} original={memory.original_url} />
        </PageLinks.Provider>
    );
}
