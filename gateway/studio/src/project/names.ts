// What a project's key says about it.
import { PAGE_BUDGET, tool } from "../api/client.ts";
import { EVERYWHERE } from "../context/load.ts";
import { fetchPages } from "../ui/async.ts";
import { projectName } from "../ui/format.ts";

/** An application keeps each of its end users in `PROJECT/users/ID`. */
export const isEndUser = (project: string) => /.\/users\/[^/]+$/.test(project);

export const isPersonal = (project: string) => projectName(project) !== project;

export const isRepository = (project: string) =>
    !!project && project !== EVERYWHERE && !isPersonal(project) && !isEndUser(project);

/** `github.com/acme/api` is called `api`, and the rest says where it is. */
export function partsOf(project: string): { name: string; place: string } {
    const full = project === EVERYWHERE ? "Every repository" : projectName(project);
    const at = full.lastIndexOf("/");
    return { name: full.slice(at + 1) || full, place: full.slice(0, Math.max(at, 0)) };
}

/** Further projects are found by their whole name. */
const PAGES_MAX = 20;

/** The last used come first. */
export async function loadProjects() {
    const pages = await fetchPages(PAGES_MAX, async (cursor) => {
        const page = await tool("list_context_scopes", { token_budget: PAGE_BUDGET, cursor });
        // The pages after the last project have only sessions.
        return page.projects.length ? page : { ...page, next_cursor: undefined };
    });
    return pages.flatMap((page) => page.projects);
}
