// A document as its page, put together from its sections.
import type { Token } from "marked";
import { useCallback, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Schemas } from "../api/types.ts";
import { NoteMenu } from "../browse/NoteMenu.tsx";
import { useMayWrite } from "../project/names.ts";
import { useLoad } from "../ui/async.ts";
import { PageLinks } from "../ui/Markdown.tsx";
import { href, navigate, toMemory, type Route } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { parseSections, StoredText } from "../ui/StoredText.tsx";
import { useWorkspace } from "../workspace.ts";
import { fittingPages, loadSections, pagesOf, UPLOADS, type Page } from "./api.ts";
import { DeletePage, PageFacts } from "./Documents.tsx";
import { DropArea } from "./DropArea.tsx";
import { Maintained, usePageLinks } from "./Section.tsx";
import { anchorOf, bodyOf, headingsOf } from "./sections.ts";
import { useUploads } from "./Upload.tsx";

type Section = Schemas["PageSection"];

async function load(project: string, source: string, label: string) {
    // A label nearly always has the path before its headings, which saves listing the source.
    let [page] = source ? fittingPages(await pagesOf(project, source, label.split(" › ")[0]), label) : [];
    page ??= fittingPages(await pagesOf(project, source), label)[0];
    return page ? { page, ...(await loadSections(page)) } : null;
}

interface PartProps {
    page: Page;
    section: Section;
    previous?: Section;
    tokens?: Token[];
    /** A search or a link has led here. */
    isSought: boolean;
}

/** Only the headings that are new since the previous section are shown. */
function Part({ page, section, previous, tokens, isSought }: PartProps) {
    const element = useRef<HTMLLIElement>(null);
    useLayoutEffect(() => {
        if (isSought) element.current?.scrollIntoView();
    }, [isSought]);
    const headings = headingsOf(section);
    const firstNew = headings.findIndex((heading, level) => heading !== headingsOf(previous)[level]);
    const text = bodyOf(section);
    const history = { title: "History", onSelect: () => navigate(toMemory(section.id)) };
    return (
        <li ref={element}>
            <div class="stack">
                {headings.map((heading, level) => {
                    const Heading = level ? "h4" : "h3";
                    return firstNew >= 0 && level >= firstNew && <Heading key={level}>{heading}</Heading>;
                })}
                {section.state === "closed" ? (
                    <details>
                        <summary>Somebody has replaced or retired this section</summary>
                        <StoredText text={text} path={page.path} />
                    </details>
                ) : (
                    <StoredText text={text} path={page.path} tokens={tokens} />
                )}
            </div>
            <NoteMenu id={section.id} project={page.project} text={text} isSection more={[history]} />
        </li>
    );
}

/** A list or a table goes on only below the same heading, and not through a section that is folded away. */
function tokensOf(page: Page, sections: Section[]): Token[][] | undefined {
    const texts = [];
    for (const [at, section] of sections.entries()) {
        const isContinued = section.label === sections[at - 1]?.label;
        texts.push(...(isContinued ? [] : [""]), section.state === "closed" ? "" : bodyOf(section));
    }
    const parsed = parseSections(page.path, texts);
    return (
        parsed &&
        sections.map((section, at) => parsed.splice(0, section.label === sections[at - 1]?.label ? 1 : 2).at(-1) ?? [])
    );
}

export function DocumentReader({ route, back }: { route: Route; back: Route }) {
    const { source = "", document: label = "", heading } = route;
    const { project, revision } = useWorkspace();
    const mayWrite = useMayWrite()(project);
    const mayReplace = mayWrite && source === UPLOADS;
    const [isDeleting, setDeleting] = useState(false);
    const uploads = useUploads((path) => navigate({ document: path }));
    const loaded = useLoad(
        useCallback(() => load(project, source, label), [project, source, label]),
        revision,
    );
    const page = loaded.data?.page;
    const linkTo = usePageLinks(page, loaded.data?.sections);
    const tokens = useMemo(() => loaded.data && tokensOf(loaded.data.page, loaded.data.sections), [loaded.data]);
    const soughtAt = loaded.data?.sections.findIndex((section) =>
        heading ? headingsOf(section).map(anchorOf).includes(anchorOf(heading)) : section.label === label,
    );
    const top = useRef<HTMLDivElement>(null);
    useLayoutEffect(() => top.current?.closest(".scroll")?.scrollTo(0, 0), []);
    return (
        <DropArea onDrop={mayReplace && page ? (files) => uploads.drop(files, page) : undefined}>
            <div ref={top} class="reader-title">
                <a class="back" href={href(back)} aria-label="All documents">
                    ←
                </a>
                <h2>{page?.title ?? page?.path ?? label}</h2>
                {page && mayReplace && (
                    <button type="button" onClick={() => uploads.choose(page)}>
                        Replace
                    </button>
                )}
                {page && mayWrite && (
                    <button type="button" class="danger" onClick={() => setDeleting(true)}>
                        Delete
                    </button>
                )}
            </div>
            {uploads.view}
            <Await value={loaded}>
                {(found) =>
                    found ? (
                        <PageLinks.Provider value={linkTo}>
                            <PageFacts page={found.page} withPath={!!found.page.title} />
                            <Maintained page={found.page} original={found.original_url} />
                            <ol class="card document lines" aria-label="Document">
                                {found.sections.map((section, at) => (
                                    <Part
                                        key={section.id}
                                        page={found.page}
                                        section={section}
                                        previous={found.sections[at - 1]}
                                        tokens={tokens?.[at]}
                                        isSought={at > 0 && at === soughtAt}
                                    />
                                ))}
                            </ol>
                        </PageLinks.Provider>
                    ) : (
                        <Empty title="This document is not here">It may have been renamed or deleted.</Empty>
                    )
                }
            </Await>
            {page && isDeleting && (
                <DeletePage page={page} onClose={() => setDeleting(false)} onDeleted={() => navigate(back)} />
            )}
        </DropArea>
    );
}
