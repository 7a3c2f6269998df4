// The view is kept in the URL fragment, so that links and the Back button work and searches stay out of access logs.
import { useEffect, useState } from "preact/hooks";

export type Route = Partial<
    Record<"page" | "project" | "person" | "q" | "memory" | "link" | "session" | "of" | "turn", string>
>;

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
export const pageOf = ({ page, q, link, memory }: Route) =>
    page ?? ((q ?? link) ? "graph" : memory ? "memories" : "project");

/** The list and the graph both have an inspector. */
export function toMemory(id?: string): Route {
    return { page: pageOf(currentRoute()) === "graph" ? "graph" : "memories", memory: id, link: "" };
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
