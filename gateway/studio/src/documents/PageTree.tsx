// The pages of sources, in their folders.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { count } from "../ui/format.ts";
import type { Page } from "./api.ts";

/** A page with the folders that remain on the way to it. */
type Placed = [string[], Page];

/** The folders that the reader has opened, so that they are still open after a look at a page. */
const opened = new Set<string>();

interface Props {
    pages: Page[];
    row: (page: Page) => ComponentChildren;
}

export function PageTree({ pages, row }: Props) {
    const hasSeveralSources = new Set(pages.map(({ source }) => source)).size > 1;
    const placed = pages.map((page): Placed => {
        const folders = page.path.split("/").slice(0, -1);
        return [hasSeveralSources ? [page.source || "Imported folders", ...folders] : folders, page];
    });
    return (
        <ul class="card lines tree" aria-label="Documents">
            <Level placed={placed} row={row} />
        </ul>
    );
}

function Level({ placed, row }: { placed: Placed[] } & Pick<Props, "row">) {
    const folders = new Map<string, Placed[]>();
    for (const [[first, ...rest], page] of placed) {
        if (first !== undefined) folders.set(first, [...(folders.get(first) ?? []), [rest, page]]);
    }
    const sorted = [...folders].toSorted(([a], [b]) => a.localeCompare(b, undefined, { numeric: true }));
    return (
        <>
            {sorted.map(([name, inside]) => (
                <Folder key={name} name={name} placed={inside} row={row} isAlone={inside.length === placed.length} />
            ))}
            {placed.map(([path, page]) => !path.length && row(page))}
        </>
    );
}

function Folder({
    name,
    placed,
    row,
    isAlone,
}: { name: string; placed: Placed[]; isAlone: boolean } & Pick<Props, "row">) {
    const [rest = [], first] = placed[0] ?? [];
    const key = JSON.stringify([first?.project, first?.source, first?.path, rest.length]);
    const [isOpen, setOpen] = useState(isAlone || opened.has(key));
    const toggle = (open: boolean) => {
        if (open) opened.add(key);
        else opened.delete(key);
        setOpen(open);
    };
    return (
        <li class="folder">
            <details open={isOpen} onToggle={(event) => toggle(event.currentTarget.open)}>
                <summary>
                    {name} <span class="muted">{count(placed.length, "page")}</span>
                </summary>
                {isOpen && (
                    <ul class="lines">
                        <Level placed={placed} row={row} />
                    </ul>
                )}
            </details>
        </li>
    );
}
