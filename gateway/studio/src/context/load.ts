// The lines that hooks give a model, from the same routes that hooks call.
import { memoryPath, request } from "../api/client.ts";
import type { FullMemory, Schemas } from "../api/types.ts";
import { projectName } from "../ui/format.ts";

export type Context = Schemas["AgentContext"];
export type Line = Schemas["ContextLine"];

export const loadPage = (project: string) =>
    request<Context>("GET", "api/page", { query: { project, include_others: true } });

export const loadRecall = (project: string, prompt: string) =>
    request<Context>("POST", "api/prompt-context", { body: { project, prompt, first: true } });

/** The date and the marks of `#handle date [marks] text`. */
export function headOf({ text }: Line): { date: string; labels: string[] } {
    const [, date = "", marks = ""] = /^#\w+ (\S+) (?:\[(.*?)\] )?/.exec(text) ?? [];
    return { date, labels: marks.split(", ").filter(Boolean) };
}

export function sectionsOf({ sections = [], lines }: Context): { title: string; lines: Line[] }[] {
    return sections
        .map((title) => ({ title, lines: lines.filter(({ section }) => section === title) }))
        .filter((section) => section.lines.length > 0);
}

export async function setPinned(id: string, pinned: boolean): Promise<void> {
    const { tags = [], version } = await request<FullMemory>("GET", memoryPath(id));
    const others = tags.filter((tag) => tag !== "pinned" && tag !== "demoted");
    await request("PATCH", memoryPath(id), {
        body: { tags: pinned ? [...others, "pinned"] : others, expected_version: version },
    });
}

export const reopen = (id: string) => request("PATCH", memoryPath(id), { body: { reopen: true } });

/** The project that stands for all others. */
export const EVERYWHERE = ".all";

export const applyEverywhere = (id: string) =>
    request("POST", `${memoryPath(id)}/scope`, { body: { project: EVERYWHERE } });

/** The most that one request takes. */
const HANDLES_PER_REQUEST = 50;

/** The handles in an episode's activity, of what its agent was told. */
export const recalledIn = (activity: string) =>
    /^Activity:(?:\n.*)*?\nrecalled: (.*)$/.exec(activity)?.[1]?.match(/#\w{8}/g) ?? [];

export async function loadRecalled(project: string, all: string[]): Promise<Line[]> {
    const lines = [];
    for (let first = 0; first < all.length; first += HANDLES_PER_REQUEST) {
        const body = { project, handles: all.slice(first, first + HANDLES_PER_REQUEST) };
        lines.push(...(await request<Context>("POST", "api/recalled", { body })).lines);
    }
    return lines;
}

/** As `waggle page export`: one line in which only simple code spans are markup. */
function escaped(text: string): string {
    const line = text.trim().replace(/\s+/g, " ");
    const parts = line.split("`");
    const hasSpans = !line.includes("``") && parts.length % 2 === 1;
    return (hasSpans ? parts : [line])
        .map((part, index) => (index % 2 ? part : part.replace(/[\\`*_[\]<>#&]/g, "\\$&")))
        .join("`");
}

const withFolders = ({ content, folders }: Line) => (folders ? `In ${folders.join(" and ")}: ${content}` : content);

function toMarkdown(project: string, page: Context): string {
    const sections = sectionsOf(page).map(
        ({ title, lines }) => `\n## ${title}\n\n${lines.map((line) => `- ${escaped(withFolders(line))}\n`).join("")}`,
    );
    return `# ${escaped(projectName(project))}\n${sections.join("")}`;
}

export const toMarkdownUrl = (project: string, page: Context) =>
    `data:text/markdown;charset=utf-8,${encodeURIComponent(toMarkdown(project, page))}`;
