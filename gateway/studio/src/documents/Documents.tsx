import { useCallback, useState } from "preact/hooks";
import { Part, ShowAll, type Preview } from "../browse/Part.tsx";
import { shortLabelOf, useMayAdd, useMayWrite } from "../project/names.ts";
import { restoreBatch } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { count, formatDate } from "../ui/format.ts";
import { Icon } from "../ui/Icon.tsx";
import { Menu } from "../ui/Menu.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, toDocument } from "../ui/route.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { loadPages, removePage, UPLOADS, type Page } from "./api.ts";
import { DropArea } from "./DropArea.tsx";
import { PageTree } from "./PageTree.tsx";
import { useUploads } from "./Upload.tsx";

const PAGE_SIZE = 50;

export function Documents({ preview }: { preview?: Preview }) {
    const { project, revision } = useWorkspace();
    const mayWrite = useMayWrite();
    const mayAdd = useMayAdd()(project) && !!project;
    const [filter, setFilter] = useState("");
    const [deleting, setDeleting] = useState<Page>();
    const uploads = useUploads();
    const loaded = useLoad(
        useCallback(() => loadPages(project), [project]),
        revision,
    );
    const all = loaded.data?.pages ?? [];
    const matching = all.filter(({ path, title = "" }) =>
        `${path} ${title}`.toLowerCase().includes(filter.toLowerCase()),
    );
    const { shown, ...pager } = usePaged(matching, preview?.limit ?? PAGE_SIZE);
    const isTree = !preview && !filter && !!project && all.some(({ path }) => path.includes("/"));
    const row = (page: Page) => (
        <li key={JSON.stringify([page.project, page.source, page.key])}>
            <div>
                <a class="title" href={href(toDocument(page.project, page.source, page.path))}>
                    {page.title ?? (isTree ? page.path.split("/").at(-1) : page.path)}
                </a>
                {!isTree && <PageFacts page={page} withPath={!!page.title} withProject={!project} />}
            </div>
            {mayWrite(page.project) && <PageMenu page={page} onReplace={uploads.choose} onDelete={setDeleting} />}
        </li>
    );
    const actions = (
        <>
            {!preview && all.length > 0 && (
                <input
                    type="search"
                    aria-label="Filter by name"
                    placeholder="Filter by name"
                    onInput={(event) => setFilter(event.currentTarget.value)}
                />
            )}
            {mayAdd && (
                <button type="button" onClick={() => uploads.choose()}>
                    <Icon name="plus" /> Add documents
                </button>
            )}
        </>
    );
    return (
        <DropArea onDrop={mayAdd ? uploads.send : undefined}>
            <Part title="Documents" actions={actions}>
                {uploads.view}
                <Await value={loaded}>
                    {({ isCut }) => (
                        <>
                            {!preview && !isTree && all.length > 0 && (
                                <Pager {...pager}>{count(matching.length, "document")}</Pager>
                            )}
                            {isCut && <p class="notice">Some sources are not listed. Search finds their pages.</p>}
                            {isTree && <PageTree pages={all} row={row} />}
                            {!isTree && shown.length > 0 && (
                                <ul class="card lines" aria-label="Documents">
                                    {shown.map(row)}
                                </ul>
                            )}
                            {preview && pager.next && (
                                <ShowAll preview={preview}>{count(all.length, "document")}</ShowAll>
                            )}
                            {mayAdd ? (
                                <p class="muted">
                                    Drop documents, slides, spreadsheets or PDF files here. A file can replace the
                                    upload that has its name.
                                </p>
                            ) : (
                                !all.length && <p class="muted">There are no documents yet.</p>
                            )}
                        </>
                    )}
                </Await>
                {deleting && <DeletePage page={deleting} onClose={() => setDeleting(undefined)} />}
            </Part>
        </DropArea>
    );
}

export function PageFacts({ page, withPath, withProject }: { page: Page; withPath?: boolean; withProject?: boolean }) {
    return (
        <span class="badges">
            {withPath && <span>{page.path}</span>}
            <span class={withPath ? "project" : undefined}>
                {page.source === UPLOADS ? "Uploaded" : `From ${page.source || "an imported folder"}, imported`}
                {page.author && (
                    <>
                        {" "}
                        by <Author id={page.author} />
                    </>
                )}
            </span>
            {page.date && <span class="project">{formatDate(page.date)}</span>}
            {withProject && <span class="project">{shortLabelOf(page.project)}</span>}
            {page.status && <span class="badge">{page.status}</span>}
        </span>
    );
}

function PageMenu({
    page,
    onReplace,
    onDelete,
}: { page: Page } & Record<"onReplace" | "onDelete", (page: Page) => void>) {
    return (
        <Menu
            label={`Actions for ${page.path}`}
            items={[
                page.source === UPLOADS && { title: "Replace", onSelect: () => onReplace(page) },
                { title: "Delete", danger: true, onSelect: () => onDelete(page) },
            ]}
        />
    );
}

export function DeletePage({ page, onClose, onDeleted }: { page: Page; onClose: () => void; onDeleted?: () => void }) {
    const { changed } = useWorkspace();
    const remove = async () => {
        const { batch } = await removePage(page);
        onClose();
        onDeleted?.();
        const undo = async () => {
            if (batch) await restoreBatch(batch);
            changed(`Restored ${page.path}.`);
        };
        changed(`Deleted ${page.path}.`, batch ? undo : undefined);
    };
    return (
        <FormDialog title="Delete this document?" submit="Delete it" danger onSubmit={remove} onClose={onClose}>
            <p>Agents no longer get “{page.path}”.</p>
            {page.source !== UPLOADS && <p>It returns with the next import, unless its file is removed too.</p>}
            <UndoNote projects={[page.project]} />
        </FormDialog>
    );
}
