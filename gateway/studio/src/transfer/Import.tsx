import { useState } from "preact/hooks";
import { useAction } from "../ui/async.ts";
import { Checkbox, SelectField, TextField } from "../ui/fields.tsx";
import { count, formatNumber, words } from "../ui/format.ts";
import { ErrorNotice, Spinner } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";
import { projectsOfRefusal, Readers } from "./Readers.tsx";
import { send, type Outcome } from "./send.ts";

const FILE_MIB_MAX = 512;

const STRATEGIES = {
    merge: "Keep the newer version",
    "skip-existing": "Keep what is stored",
    overwrite: "Overwrite with the file",
    branch: "Copy everything under new IDs",
};

interface Settings {
    file?: File;
    strategy: keyof typeof STRATEGIES;
    project: string;
    allow_dangling: boolean;
    passphrase: string;
}

export function Import() {
    const { changed } = useWorkspace();
    const [settings, setSettings] = useState<Settings>({
        strategy: "merge",
        project: "",
        allow_dangling: false,
        passphrase: "",
    });
    const [progress, setProgress] = useState("");
    const [result, setResult] = useState<{ settings: Settings; outcome: Outcome; applied: boolean }>();
    const action = useAction();
    // A preview is valid only for the file and options that it was made with.
    const current = result?.settings === settings ? result : undefined;
    const refused = projectsOfRefusal(action.error);
    const set = (changes: Partial<Settings>) => setSettings({ ...settings, ...changes });

    const submit = (applied: boolean) =>
        action.run(async () => {
            const { file } = settings;
            if (!file) throw new Error("Choose a file.");
            if (file.size > FILE_MIB_MAX * 2 ** 20) throw new Error(`The file is larger than ${FILE_MIB_MAX} MiB.`);
            setResult({ settings, applied, outcome: await send(file, settings, !applied, setProgress) });
            if (applied) changed("Import finished.");
        });

    return (
        <>
            <div class="field">
                <label for="file">File</label>
                <input id="file" type="file" onChange={(event) => set({ file: event.currentTarget.files?.[0] })} />
                <small>
                    A backup, a Markdown note or zipped vault, a coding client’s log, or an export of ChatGPT,
                    Claude.ai, mem0, Letta, ai-memory or the MCP memory server.
                </small>
            </div>
            <div class="columns">
                <SelectField
                    label="If a memory already exists"
                    options={STRATEGIES}
                    value={settings.strategy}
                    onChange={(strategy) => set({ strategy })}
                />
                <TextField
                    label="Into project"
                    hint="Needed for a log. Otherwise, empty keeps the file’s projects."
                    value={settings.project}
                    onChange={(project) => set({ project })}
                />
            </div>
            {/\.abhi$/i.test(settings.file?.name ?? "") && (
                <TextField
                    label="Passphrase"
                    type="password"
                    hint="If the file is encrypted."
                    value={settings.passphrase}
                    onChange={(passphrase) => set({ passphrase })}
                />
            )}
            <Checkbox value={settings.allow_dangling} onChange={(allow_dangling) => set({ allow_dangling })}>
                Skip links to missing memories instead of rejecting the file
            </Checkbox>
            {current && <Report outcome={current.outcome} applied={current.applied} />}
            {current?.applied === false && <Readers projects={current.outcome.projects} />}
            {refused && <Readers projects={refused} isRefused />}
            <ErrorNotice error={!refused && action.error} />
            <div class="row">
                <button
                    type="button"
                    class="primary"
                    aria-disabled={action.busy}
                    onClick={() => submit(current?.applied === false)}
                >
                    {current?.applied === false ? "Import" : "Preview"}
                </button>
                {action.busy && <Spinner>{progress}</Spinner>}
            </div>
        </>
    );
}

function Report({
    outcome: { memories: report, conversations, skipped },
    applied,
}: {
    outcome: Outcome;
    applied: boolean;
}) {
    const backup = report && "hash_verified" in report ? report : undefined;
    const vault = report && "edges_deleted" in report ? report : undefined;
    const sum = (a?: number, b?: number) => (a === undefined ? b : a + (b ?? 0));
    const rows = {
        Memories: [
            sum(report?.nodes_created, applied ? conversations?.extracted : undefined),
            report?.nodes_updated,
            report?.nodes_unchanged,
        ],
        Links: [report?.edges_created, report?.edges_updated, backup?.edges_unchanged],
        Turns: [sum(backup?.transcripts_created, conversations?.written), undefined, conversations?.known],
    };
    const skippedCount = skipped.skipped_count + (vault?.skipped_count ?? 0);
    const others = Object.entries({
        Conversations: conversations?.count,
        "Links deleted": vault?.edges_deleted,
        "Links skipped": backup?.dangling_edges_dropped,
        "Placeholder memories": vault?.stub_nodes_created,
        "Deletion records": backup?.tombstones_created,
    }).filter(([, value]) => value);
    return (
        <div class="stack" role="status">
            <h3>{applied ? "Imported" : "Preview: nothing has changed yet"}</h3>
            <Table label="Import counts" columns={["Record", "New", "Updated", "Unchanged"]}>
                {Object.entries(rows).map(([name, values]) => (
                    <tr key={name}>
                        <th scope="row">{name}</th>
                        {values.map((value) => (
                            <td>{value === undefined ? "–" : formatNumber(value)}</td>
                        ))}
                    </tr>
                ))}
            </Table>
            {others.length > 0 && (
                <p>{others.map(([name, value]) => `${name}: ${formatNumber(value ?? 0)}`).join(" · ")}</p>
            )}
            <Problems
                title={`${count(report?.conflict_count ?? 0, "conflict")} with stored data`}
                total={report?.conflict_count ?? 0}
                lines={(report?.conflicts ?? []).map((conflict) =>
                    "path" in conflict
                        ? `${conflict.path}: ${words(conflict.reason)} (${conflict.hint})`
                        : `${conflict.id}: ${words(conflict.reason)}`,
                )}
            />
            <Problems
                title={`${count(skippedCount, "file or record", "files or records")} skipped`}
                total={skippedCount}
                lines={[...skipped.skipped, ...(vault?.skipped ?? [])].map(
                    ({ place, reason }) => `${place}: ${reason}`,
                )}
            />
            <Problems
                title={count(conversations?.warnings.length ?? 0, "warning")}
                total={conversations?.warnings.length ?? 0}
                lines={conversations?.warnings ?? []}
            />
            <Problems
                title={`${count(backup?.loss_count ?? 0, "field")} not imported in full`}
                total={backup?.loss_count ?? 0}
                lines={backup?.losses?.map(({ id, field, reason }) => `${id}, ${field}: ${words(reason)}`) ?? []}
            />
        </div>
    );
}

function Problems({ title, total, lines }: { title: string; total: number; lines: string[] }) {
    if (!total) return null;
    return (
        <details class="notice">
            <summary>{title}</summary>
            <ul>
                {lines.map((line) => (
                    <li key={line}>{line}</li>
                ))}
                {total > lines.length && <li>and {formatNumber(total - lines.length)} more</li>}
            </ul>
        </details>
    );
}
