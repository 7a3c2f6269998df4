// The view is kept in the URL fragment, so that links and the Back button work and searches stay out of access logs.
import { useEffect, useState } from "preact/hooks";

/** What is open within a page. */
const DETAILS = [
    "person",
    "q",
    "memory",
    "link",
    "session",
    "of",
    "turn",
    "show",
    "source",
    "document",
    "heading",
    "by",
    "days",
    "order",
] as const;

export type Route = Partial<Record<"page" | "project" | (typeof DETAILS)[number], string>>;

const currentRoute = (): Route => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));

/** A link to the current view with some parts changed. */
export function href(changes: Route): string {
    const parts = Object.entries({ ...currentRoute(), ...changes }).filter(([, value]) => value);
    return `#${new URLSearchParams(parts).toString()}`;
}

export function navigate(changes: Route): void {
    location.hash = href(changes);
}

/** Without a page, a search or a link opens the graph, and a memory the list. */
export function pageOf({ page, q, link, memory, project }: Route): string {
    if (page) return page;
    if (q ?? link) return "graph";
    if (memory) return "memories";
    return project ? "project" : "home";
}

/** A page with nothing open in it. */
export function toPage(page: string, project = ""): Route {
    return { ...Object.fromEntries(DETAILS.map((name) => [name, ""])), page, project };
}

/** A project's contents, the search and the graph each have an inspector. */
export function toMemory(id?: string): Route {
    const page = pageOf(currentRoute());
    const list = page === "project" || page === "contents" ? "contents" : "memories";
    return { page: page === "graph" || page === "search" ? page : list, memory: id, link: "" };
}

/** `label` is the page's path, or the label of one of its sections. */
export function toDocument(project: string, source: string, label: string): Route {
    return { ...toPage("contents", project), show: "documents", source, document: label };
}
export const toLink = (id: string): Route => ({ page: "graph", memory: "", link: id });
export const toAuthor = (person: string): Route => ({ page: "memories", person, project: "", memory: "", link: "" });
export const toSearch = (q: string): Route => ({ page: "graph", q, memory: "", link: "" });
export const toConversation = (session?: string, project?: string, turn?: string): Route => ({
    page: "conversations",
    session,
    of: project,
    turn,
});

export function useRoute(): Route {
    const [route, setRoute] = useState(currentRoute);
    useEffect(() => {
        const update = () => setRoute(currentRoute());
        addEventListener("hashchange", update);
        update();
        return () => removeEventListener("hashchange", update);
    }, []);
    return route;
}
