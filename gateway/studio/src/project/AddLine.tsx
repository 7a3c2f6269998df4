// Adds a line to the page, and then offers the nearest ones to replace.
import { useState } from "preact/hooks";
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
    const store = (supersedes?: string[]) =>
        tool("store_node", {
            content,
            label: shorten(content.trim(), 80),
            node_type: isNote ? "fact" : kind,
            project: everywhere || !project ? EVERYWHERE : project,
            ...(supersedes && { supersedes }),
        });
    const add = async () => {
        const stored = await store();
        if (stored.nearest) setNearest(stored.nearest);
        else onClose();
        const isMoved = PERSONAL.test(stored.project ?? "") && !PERSONAL.test(project);
        if (isMoved) changed("This project is not shared, so that went to your personal memory.");
        else changed(isNote ? "Note added." : "Line added.");
    };
    if (nearest) return <Nearest content={content} lines={nearest} replace={(id) => store([id])} onClose={onClose} />;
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
        </FormDialog>
    );
}

interface NearestProps {
    content: string;
    lines: Related[];
    replace: (id: string) => Promise<unknown>;
    onClose: () => void;
}

function Nearest({ content, lines, replace, onClose }: NearestProps) {
    const { changed } = useWorkspace();
    const action = useWrite();
    const [replaced, setReplaced] = useState<string[]>([]);
    const toggle = async (id: string) => {
        const undoes = replaced.includes(id);
        await (undoes ? reopen(id) : replace(id));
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
                    {lines.map(({ id, content, age, retired }) => (
                        <li key={id}>
                            <div>
                                <p>
                                    <WithCode text={content} />
                                </p>
                                <span class="badges">
                                    <span>{ageInWords(age)}</span>
                                    {retired && <span class="badge">retired</span>}
                                    {replaced.includes(id) && <span class="badge">replaced</span>}
                                </span>
                            </div>
                            {!retired && (
                                <button
                                    type="button"
                                    class="small"
                                    aria-disabled={action.busy}
                                    onClick={() => action.run(() => toggle(id))}
                                >
                                    {replaced.includes(id) ? "Undo" : "Replace"}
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
