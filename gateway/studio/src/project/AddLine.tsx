// Adds a line to the page, and then offers the nearest ones to replace.
import { useRef, useState } from "preact/hooks";
import { tool } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { EVERYWHERE, reopen } from "../context/load.ts";
import { type LineChoices, useKept } from "../inspector/drafts.ts";
import { ageInWords } from "../ui/Age.tsx";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { Checkbox, SelectField, TextField } from "../ui/fields.tsx";
import { PERSONAL, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { isSame, shortLabelOf, useReadersOf } from "./names.ts";

const KINDS = { rule: "Rule", trap: "Trap", decision: "Decision", note: "Note" };

type Related = Schemas["RelatedLine"];

interface Props {
    project: string;
    draft?: string;
    /** Asks for the text alone. */
    isNote?: boolean;
    choices?: LineChoices;
    onClose: () => void;
}

export function AddLine({ project, draft = "", isNote, choices, onClose: close }: Props) {
    const { changed } = useWorkspace();
    const [content, setContent] = useState(draft);
    const [kind, setKind] = useState<keyof typeof KINDS>(choices?.kind ?? "rule");
    const [everywhere, setEverywhere] = useState(choices?.everywhere ?? false);
    const [nearest, setNearest] = useState<Related[]>();
    const unsaved = { project, content, isNote, choices: { kind, everywhere } };
    const onClose = useKept(content && !nearest ? unsaved : undefined, close);
    const target = everywhere || !project ? EVERYWHERE : project;
    const readers = useReadersOf()(target);
    const added = useRef<Schemas["Stored"]>(undefined);
    const store = (into: string, supersedes?: string[]) =>
        tool("store_node", {
            content,
            label: shorten(content.trim(), 80),
            node_type: isNote ? "fact" : kind,
            project: into,
            ...(supersedes && { supersedes }),
        });
    const add = async () => {
        if (!content.trim()) throw new Error("Enter a text.");
        const stored = await store(target);
        added.current = stored;
        if (stored.nearest?.length) setNearest(stored.nearest);
        else onClose();
        const isMoved = PERSONAL.test(stored.project ?? "") && !PERSONAL.test(project);
        if (isMoved) changed("This project is not shared, so that went to your personal memory.");
        else if (!stored.created) changed("That is stored already.");
        else changed(isNote ? "Note added." : "Line added.");
    };
    const homeOf = (line: Related) => line.project ?? added.current?.project ?? "";
    const isElsewhere = (line: Related) => !isSame(homeOf(line), added.current?.project ?? "");
    const replace = async (line: Related) => {
        if (!isElsewhere(line)) return store(target, [line.id]);
        // Only a line of the same project replaces another, so the new one moves there.
        await store(homeOf(line) || EVERYWHERE, [line.id]);
        if (added.current?.created) await tool("delete_node", { node_id: added.current.id });
        added.current &&= { ...added.current, created: false };
    };
    if (nearest) return <Nearest content={content} lines={nearest} {...{ replace, isElsewhere, onClose }} />;
    return (
        <FormDialog title={isNote ? "Add a note" : "Add a line"} submit="Add" onSubmit={add} onClose={onClose}>
            <TextField
                label="Text"
                hint="One statement."
                rows={3}
                value={content}
                onChange={setContent}
                required
                autofocus
            />
            {!isNote && <SelectField label="Kind" options={KINDS} value={kind} onChange={setKind} />}
            {!isNote && project && project !== EVERYWHERE && (
                <Checkbox value={everywhere} onChange={setEverywhere}>
                    Apply it to every project
                </Checkbox>
            )}
            <p class="muted">{readers}</p>
        </FormDialog>
    );
}

interface NearestProps {
    content: string;
    lines: Related[];
    replace: (line: Related) => Promise<unknown>;
    isElsewhere: (line: Related) => boolean;
    onClose: () => void;
}

function Nearest({ content, lines, replace, isElsewhere, onClose }: NearestProps) {
    const { changed } = useWorkspace();
    const action = useWrite();
    const [replaced, setReplaced] = useState<string[]>([]);
    const titleOf = (line: Related) => {
        if (replaced.includes(line.id)) return "Undo";
        return isElsewhere(line) ? `Replace in ${shortLabelOf(line.project || EVERYWHERE)}` : "Replace";
    };
    const toggle = async (line: Related) => {
        const { id } = line;
        const undoes = replaced.includes(id);
        await (undoes ? reopen(id) : replace(line));
        setReplaced(undoes ? replaced.filter((other) => other !== id) : [...replaced, id]);
        changed(undoes ? "The line is back on the page." : "Line replaced.");
    };
    return (
        <Dialog title="Does it replace or repeat one of these?" onClose={onClose}>
            <div class="stack">
                <p class="turn text">
                    <span>
                        <WithCode text={content} />
                    </span>
                </p>
                <ul class="lines">
                    {lines.map((line) => (
                        <li key={line.id}>
                            <div>
                                <p>
                                    <WithCode text={line.content} />
                                </p>
                                <span class="badges">
                                    <span>{ageInWords(line.age)}</span>
                                    {line.retired && <span class="badge">retired</span>}
                                    {replaced.includes(line.id) && <span class="badge">replaced</span>}
                                </span>
                            </div>
                            {!line.retired && (
                                <button
                                    type="button"
                                    class="small"
                                    aria-disabled={action.busy}
                                    onClick={() => action.run(() => toggle(line))}
                                >
                                    {titleOf(line)}
                                </button>
                            )}
                        </li>
                    ))}
                </ul>
                <ErrorNotice error={action.error} />
                <div class="row end">
                    <button type="button" class="primary" onClick={onClose}>
                        Done
                    </button>
                </div>
            </div>
        </Dialog>
    );
}
