// All that a project holds: notes, documents and chats, with one filter.
import type { ComponentChildren } from "preact";
import { Chats } from "../conversations/Chats.tsx";
import { OpenChat } from "../conversations/Reader.tsx";
import { DocumentReader } from "../documents/DocumentReader.tsx";
import { Documents } from "../documents/Documents.tsx";
import { href, navigate, pageOf, toPage, type Route } from "../ui/route.ts";
import { useWorkspace } from "../workspace.ts";
import { Notes } from "./Notes.tsx";

const FILTERS = { "": "All", documents: "Documents", notes: "Notes", chats: "Chats" };

/** Of each kind, while all kinds are shown. */
const PREVIEW = 8;

function filterOf(route: Route): string {
    if (pageOf(route) === "memories") return "notes";
    if (pageOf(route) === "conversations") return "chats";
    return Object.keys(FILTERS).find((id) => id === route.show) ?? "";
}

export function Contents({ route }: { route: Route }) {
    const { project, authorFilter } = useWorkspace();
    const filter = filterOf(route);
    // The list of all kinds has no control for the author, so it must not keep that filter.
    const to = (show: string): Route => ({ ...toPage("contents", project), person: show && authorFilter, show });
    if (route.session) return <OpenChat route={route} back={to(filter)} />;
    if (route.document) return <DocumentReader key={route.document} route={route} back={to(filter)} />;
    const preview = (id: string) => (filter ? undefined : { limit: PREVIEW, all: href(to(id)) });
    const parts: Record<string, ComponentChildren> = {
        documents: <Documents preview={preview("documents")} />,
        notes: <Notes opened={route.memory} preview={preview("notes")} />,
        chats: <Chats page="contents" preview={preview("chats")} />,
    };
    return (
        <>
            <div class="chips" role="group" aria-label="Show">
                {Object.entries(FILTERS).map(([id, title]) => (
                    <button key={id} type="button" aria-pressed={id === filter} onClick={() => navigate(to(id))}>
                        {title}
                    </button>
                ))}
            </div>
            {filter ? parts[filter] : Object.values(parts)}
        </>
    );
}
