// Sends a file of any format that the gateway can convert: its memories as an import, and its conversations as hand-offs.
import { ApiError, patiently, request } from "../api/client.ts";
import type { Converted, HandoffReport, ImportReport, Schemas } from "../api/types.ts";

/** The most text that the gateway converts. A larger file can only be a backup. */
const CONVERTED_BYTES_MAX = 32 * 2 ** 20;
/** A hand-off ends before the next prompt once it has this much, and anywhere at twice as much. */
const PART = { messages: 100, chars: 500_000 };

export interface Settings {
    strategy: string;
    project: string;
    allow_dangling: boolean;
    passphrase: string;
}

export interface Outcome {
    memories?: ImportReport;
    conversations?: { count: number; written: number; known: number; extracted: number; warnings: string[] };
    /** Where its records go. An empty name stands for those without a project. */
    projects: string[];
    skipped: Pick<Converted, "skipped" | "skipped_count">;
}

type Message = Schemas["ConvertedMessage"];

const toBase64 = (text: string) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));
const fromBase64 = (text: string) => new Blob([Uint8Array.from(atob(text), (character) => character.charCodeAt(0))]);

function* partsOf(messages: Message[]): Generator<[number, Message[]]> {
    let [first, chars] = [0, 0];
    for (const [index, { role, content }] of messages.entries()) {
        const fullness = Math.max((index - first) / PART.messages, chars / PART.chars);
        if (fullness >= (role === "user" && messages[index - 1]?.role !== "user" ? 1 : 2)) {
            yield [first, messages.slice(first, index)];
            [first, chars] = [index, 0];
        }
        chars += content.length;
    }
    if (first < messages.length) yield [first, messages.slice(first)];
}

async function convert(file: File, { project, passphrase }: Settings): Promise<Converted> {
    const isArchive = /\.(zip|abhi)$/i.test(file.name);
    if (file.size > CONVERTED_BYTES_MAX && !isArchive) {
        const isBackup = /"(waggle-cluster-backup|schema_version)"/.test(await file.slice(0, 4096).text());
        if (isBackup) return { skipped: [], skipped_count: 0 };
    }
    const headers = passphrase ? { "x-waggle-passphrase": toBase64(passphrase) } : undefined;
    return request("POST", "api/conversions", {
        body: file,
        query: { name: file.name, project, episodes: true },
        headers,
    });
}

async function importMemories(
    file: File,
    converted: Converted,
    settings: Settings,
    dry_run: boolean,
): Promise<ImportReport> {
    const body = converted.file ? fromBase64(converted.file) : file;
    const project = converted.has_users ? "" : settings.project;
    const post = (strategy: string, dry_run: boolean) => {
        const query = {
            project,
            strategy,
            dry_run,
            allow_dangling: settings.allow_dangling,
            format: converted.file_format,
        };
        return request<ImportReport>("POST", "api/graph/import", { body, query });
    };
    if (!project || settings.strategy !== "merge" || !["mcp_memory", "letta"].includes(converted.format ?? "")) {
        return post(settings.strategy, dry_run);
    }
    // These formats make IDs from names, which other projects share. Earlier releases stored them under those IDs.
    const trial = await post("merge", true);
    const isElsewhere = trial.conflicts.some((conflict) => "fields" in conflict && conflict.fields.includes("project"));
    return post(!isElsewhere && trial.nodes_unchanged > trial.conflict_count ? "merge" : "branch", dry_run);
}

export async function send(
    file: File,
    settings: Settings,
    dry_run: boolean,
    onProgress: (text: string) => void,
): Promise<Outcome> {
    onProgress(`Uploading and checking ${file.name}…`);
    const converted = await convert(file, settings);
    const outcome: Outcome = {
        skipped: converted,
        projects: converted.conversations?.map(({ project }) => project) ?? [],
    };
    if (converted.file ?? !converted.conversations) {
        outcome.memories = await importMemories(file, converted, settings, dry_run);
        const named = ("hash_verified" in outcome.memories && outcome.memories.projects) || [""];
        outcome.projects.push(...(settings.project ? [settings.project] : named));
    }
    if (!converted.conversations) return outcome;
    const sums = { count: converted.conversations.length, written: 0, known: 0, extracted: 0 };
    const warnings = new Set<string>();
    const total = converted.conversations.reduce((sum, { messages }) => sum + messages.length, 0);
    for (const conversation of converted.conversations) {
        try {
            for (const [first_position, messages] of partsOf(conversation.messages)) {
                onProgress(`${String(sums.written + sums.known)} of ${String(total)} messages done…`);
                const options = {
                    body: { ...conversation, messages },
                    query: { first_position, dry_run, episodes: converted.episodes ?? false },
                };
                const report = await patiently(() =>
                    request<HandoffReport>("POST", "api/transcripts/handoff", options),
                );
                sums.written += report.transcript_records_written;
                sums.known += report.transcript_records_skipped;
                sums.extracted += report.nodes_created;
                for (const warning of report.warnings) warnings.add(warning);
            }
        } catch (error) {
            // One conversation that changed since an earlier import must not hold up the others.
            if (!(error instanceof ApiError && error.code === "message_id_reused")) throw error;
            converted.skipped.push({ place: `conversation ${conversation.session_id}`, reason: error.message });
            converted.skipped_count++;
        }
    }
    return { ...outcome, conversations: { ...sums, warnings: [...warnings] } };
}
