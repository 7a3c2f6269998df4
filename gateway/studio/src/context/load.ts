// The plain text that hooks give a model, line by line, with the record behind each line.
import { hasStatus, memoryPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { FullMemory, Memory, Schemas, TurnHit } from "../api/types.ts";
import { reasonFor } from "../explore/Results.tsx";

// As in `waggle agent-hook`.
const BRIEFING_TOKENS = 1500;
const RECALL = { max_nodes: 5, token_budget: 600 };
const RECALL_LINES = 6;

export interface Line {
    handle: string;
    section: string;
    date: string;
    labels: string[];
    text: string;
    reason: string;
    memoryId?: string;
    /** The memory that the buttons change, if the line shows its whole turn. */
    statement?: string;
    turn?: TurnHit;
}

function parse(text = ""): Line[] {
    let section = "";
    return text.split("\n").flatMap((line) => {
        if (line.startsWith("## ")) section = line.slice(3);
        const [, handle = "", date, labels, statement] = /^#(\w+) (\S+) (?:\[(.*?)\] )?(.*)$/.exec(line) ?? [];
        const parsed = {
            handle,
            section,
            date: date ?? "",
            labels: labels?.split(", ") ?? [],
            text: statement ?? "",
            reason: "",
        };
        return statement && !parsed.labels.includes("weak") ? [parsed] : [];
    });
}

const squeeze = (text: string) => text.replace(/[^\p{L}\p{N}]+/gu, "");

/** The record whose text a line shows. Either may be an excerpt, and the line may start with a label. */
function behind<T>(line: Line, records: T[], textOf: (record: T) => string | undefined): T | undefined {
    const shown = squeeze(line.text);
    const longest = squeeze(line.text.split("…").reduce((a, b) => (b.length > a.length ? b : a)));
    const texts = records.map((record) => squeeze(textOf(record) ?? ""));
    const tests = [
        (text: string) => text === shown,
        (text: string) => line.text.includes("…") && text.includes(longest),
        (text: string) => shown.endsWith(text),
    ];
    // An ambiguous line gets no record, so that no click changes the wrong one.
    const candidates = tests.map((test) => records.filter((_, index) => !!texts[index] && test(texts[index])));
    const best = candidates.find((found) => found.length > 0);
    return best?.length === 1 ? best[0] : undefined;
}

function whyInBriefing(memory?: Pick<Memory, "confidence" | "tags">): string {
    if (!memory) return "Quoted from a user, because it reads like a lasting rule or fact";
    if ((memory.confidence ?? "explicit") === "explicit") return "Stored or confirmed on purpose";
    if (memory.tags?.includes("curated")) return "Written by the curator";
    return "Extracted from a conversation, and rated as lasting";
}

export async function loadBriefing(project: string): Promise<Line[]> {
    const [plain, full] = await Promise.all([
        tool("prime_context", { project, format: "text", token_budget: BRIEFING_TOKENS }),
        tool("prime_context", { project, token_budget: PAGE_BUDGET }),
    ]);
    return parse(plain.text).map((line) => {
        const items = full.sections?.find(({ title }) => title === line.section)?.items ?? [];
        const item = behind<Schemas["SectionLine"]>(line, items, ({ text }) => text);
        const memory = full.nodes.find(({ id }) => id === item?.node_id);
        const reason =
            line.section === "Open conflicts"
                ? "Two memories disagree; decide in the Inbox"
                : item
                  ? whyInBriefing(memory)
                  : "";
        return { ...line, memoryId: item?.node_id, reason };
    });
}

export async function loadRecall(project: string, query: string): Promise<Line[]> {
    const [plain, full] = await Promise.all([
        tool("query_graph", { project, query, format: "text", ...RECALL }),
        tool("query_graph", { project, query, explain: true, ...RECALL, token_budget: PAGE_BUDGET }),
    ]);
    const graph = { memories: full.nodes, links: full.edges };
    const explain = async (line: Line): Promise<Line> => {
        const memory = await memoryOf(line.handle);
        const turn = behind(line, full.replay_hits, ({ text }) => text);
        const hit = full.nodes.find(({ id }) => id === memory?.id) ?? turn;
        const statement = turn && memory && squeeze(memory.content) !== squeeze(line.text) ? memory.content : undefined;
        return { ...line, memoryId: memory?.id, statement, turn, reason: hit ? reasonFor(hit, query, graph) : "" };
    };
    return Promise.all(parse(plain.text).slice(0, RECALL_LINES).map(explain));
}

/** Undefined for the handle of a turn. */
async function memoryOf(handle: string): Promise<FullMemory | undefined> {
    try {
        return await request<FullMemory>("GET", memoryPath(handle));
    } catch (error) {
        if (!hasStatus(error, 404)) throw error;
    }
}
