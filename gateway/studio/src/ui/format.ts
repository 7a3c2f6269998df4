export const formatDate = (time: string | number) => new Date(time).toLocaleDateString("en", { dateStyle: "medium" });

export const formatTime = (time: string | number, timeStyle: "short" | "medium" = "short") =>
    new Date(time).toLocaleString("en", { dateStyle: "medium", timeStyle });

export const formatNumber = (value: number) => value.toLocaleString("en");

export const count = (value: number, one: string, many = `${one}s`) =>
    `${formatNumber(value)} ${value === 1 ? one : many}`;

export const countMemories = (value: number) => count(value, "memory", "memories");

/** `depends_on` becomes "depends on". */
export const words = (name: string) => name.replaceAll("_", " ");

export const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Cuts to `limit` characters, between words if possible. */
export function shorten(text: string, limit: number): string {
    const characters = Array.from(text.replace(/\s+/g, " "));
    if (characters.length <= limit) return characters.join("");
    const space = characters.lastIndexOf(" ", limit - 1);
    return `${characters.slice(0, space > limit / 2 ? space : limit - 1).join("")}…`;
}

/** The value of a `datetime-local` input. */
export function toLocalInput(time: string | number): string {
    const date = new Date(time);
    return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

export const splitTags = (text: string) => text.split(",").flatMap((tag) => tag.trim() || []);

export const countPeople = (value: number) => count(value, "person", "people");

export const formatLastUse = (time?: string | null) => (time ? formatTime(time) : "No use recorded");

/** Names that differ only in their case are one project. */
export const keyOf = (project: string) => project.normalize("NFKC").trim().toLowerCase();

/** By the keys of all names of the renamed projects. Records keep the name under which they were stored. */
let shownNames = new Map<string, string>();

export function setShownNames(projects: { name: string; shown_name?: string; other_names?: string[] }[]): void {
    shownNames = new Map();
    for (const { name, shown_name, other_names = [] } of projects) {
        if (shown_name) for (const one of [name, ...other_names]) shownNames.set(keyOf(one), shown_name);
    }
}

export const PERSONAL = /^\.personal\/[^/]+/;

/** What people call a project. Only its owner sees a personal one, so the ID in its name says nothing. */
export const projectName = (project: string) => shownNames.get(keyOf(project)) ?? project.replace(PERSONAL, "Personal");

/** Where a note is. One that became personal in a project must not look like that project's. */
export const labelOf = (project = "") => (PERSONAL.test(project) ? "About me" : projectName(project) || "Everybody");
