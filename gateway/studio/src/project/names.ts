// What a project's key says about it.
import { PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { EVERYWHERE } from "../context/load.ts";
import { fetchPages } from "../ui/async.ts";
import { keyOf, labelOf, PERSONAL, projectName } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";

/** An application keeps each of its end users in `PROJECT/users/ID`. */
export const isEndUser = (project: string) => /.\/users\/[^/]+$/.test(project);

export const isPersonal = (project: string) => PERSONAL.test(project);

export const isShared = (project: string) =>
    !!project && project !== EVERYWHERE && !isPersonal(project) && !isEndUser(project);

/** A repository is named by its address, which has a host and a path. */
export const isRepository = (project: string) => isShared(project) && /^[^/\s]+\/./.test(project);

/** `github.com/acme/api` is called `api`, and the rest says where it is. */
export function partsOf(project: string): { name: string; place: string } {
    const full = project === EVERYWHERE ? "Everybody" : projectName(project);
    const at = full.lastIndexOf("/");
    return { name: full.slice(at + 1) || full, place: full.slice(0, Math.max(at, 0)) };
}

/** The short name beside an item. */
export const shortLabelOf = (project: string) => (isPersonal(project) ? labelOf(project) : partsOf(project).name);

export { keyOf };

/** Whether two names stand for one project. */
export const isSame = (one: string, other: string) => keyOf(projectName(one)) === keyOf(projectName(other));

export function distinct(projects: string[]): string[] {
    const byKey = new Map<string, string>();
    for (const project of projects) {
        const key = keyOf(isPersonal(project) ? project : projectName(project));
        if (!byKey.has(key)) byKey.set(key, project);
    }
    return [...byKey.values()];
}

/** The entry with this name, or else the nearest one above it. */
export function entryOf<T extends { name: string }>(entries: T[], project: string): T | undefined {
    const own = entries.find(({ name }) => isShared(project) && isSame(name, project));
    if (own) return own;
    const pathOf = ({ name }: T) => keyOf(name).replace(/\/\*$/, "");
    const above = entries.filter((entry) => `${keyOf(project)}/`.startsWith(`${pathOf(entry)}/`));
    return above.toSorted((a, b) => pathOf(b).length - pathOf(a).length)[0];
}

/** A read of `EVERYWHERE` returns every project's records, of which only those without a project are everybody's. */
export const heldBy = <T extends { project?: string }>(project: string, read: T[]) =>
    project === EVERYWHERE ? read.filter((record) => !record.project) : read;

export async function loadOwnProjects(withMembers = false) {
    const query = { include_finished: true, omit_members: !withMembers };
    return (await request<Schemas["OwnProjects"]>("GET", "api/me/projects", { query })).projects;
}

/** Whether to offer changes in a project. The server decides on each. */
export function useMayWrite(): (project?: string) => boolean {
    const { canWrite, projects } = useWorkspace();
    return (project = "") => canWrite && (entryOf(projects, project)?.may_write ?? true);
}

/** Whether to offer new text in a project. From a finished one, notes can still be deleted and moved out. */
export function useMayAdd(): (project?: string) => boolean {
    const { projects } = useWorkspace();
    const mayWrite = useMayWrite();
    return (project = "") => mayWrite(project) && !entryOf(projects, project)?.finished;
}

export function readersOf(project: string, access?: string, isFinished = false): string {
    if (isFinished)
        return `This project is finished and takes no new text. ${access === "restricted" ? "Its members" : "Everybody"} can still read it.`;
    if (isPersonal(project)) return "Only you and your assistants can read this.";
    if (isEndUser(project)) return "An application keeps this about one of its end users. No coding agent reads it.";
    if (project === EVERYWHERE) return "Everybody’s agents read this, in every project.";
    if (access === "restricted") return "Only members can read this.";
    return access === "read_only"
        ? "Everybody can read this, and members can change it."
        : "Everybody can read and change this.";
}

/** Whether new text in a project stays there. Elsewhere, a person's text becomes personal. */
export function useIsListed(): (project: string) => boolean {
    const { listed, projects } = useWorkspace();
    return (project) => {
        const entries = [...projects, ...(listed ?? []).map((name) => ({ name }))];
        const isNamed = !!project && (!isShared(project) || !!listed?.includes("*"));
        return !listed || isNamed || !!entryOf(entries, project);
    };
}

/** Says who will read what is stored under a name. */
export function useReadersOf(): (project: string) => string {
    const { projects } = useWorkspace();
    const isListed = useIsListed();
    return (project) => {
        if (isListed(project)) {
            const entry = entryOf(projects, project);
            return readersOf(project, entry?.access, entry?.finished);
        }
        return `Only you will read this, because ${project ? `“${project}” is not a listed project` : "it has no project"}.`;
    };
}

/** Further projects are found by their whole name. */
const PAGES_MAX = 20;

/** The last used come first. */
export async function loadProjects() {
    const pages = await fetchPages(PAGES_MAX, (cursor) =>
        tool("list_context_scopes", { only_projects: true, token_budget: PAGE_BUDGET, cursor }),
    );
    return pages.flatMap((page) => page.projects);
}
