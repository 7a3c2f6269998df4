import { useCallback, useState } from "preact/hooks";
import { ApiError, memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { pageOfSection } from "../documents/api.ts";
import { Maintained } from "../documents/Section.tsx";
import { hasOwnLabel } from "../graph/model.ts";
import { useLoad } from "../ui/async.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { Facts } from "../ui/Facts.tsx";
import { TextField } from "../ui/fields.tsx";
import { formatTime, shorten, splitTags, toLocalInput } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";
import { useKept } from "./drafts.ts";

const LABELS = { content: "Content", label: "Label", tags: "Tags", valid_from: "Valid from", valid_to: "Valid until" };

type Draft = Record<keyof typeof LABELS, string>;

const draftOf = (memory: FullMemory): Draft => ({
    content: memory.content,
    label: memory.label,
    tags: memory.tags?.join(", ") ?? "",
    valid_from: memory.valid_from ? toLocalInput(memory.valid_from) : "",
    valid_to: memory.valid_to ? toLocalInput(memory.valid_to) : "",
});

const differences = (a: Draft, b: Draft) =>
    (Object.keys(LABELS) as (keyof Draft)[]).filter((name) => a[name] !== b[name]);

function encode(name: keyof Draft, text: string): string | string[] {
    if (name === "tags") return splitTags(text);
    if (name === "valid_from" || name === "valid_to") return new Date(text).toISOString();
    return text;
}

/** Gives a memory an earlier wording again, as a new version. */
export async function revert(memory: FullMemory, { content, label }: { content: string; label?: string }) {
    const followed = hasOwnLabel(memory) ? undefined : shorten(content.trim(), 80);
    const body = { content, label: label ?? followed, expected_version: memory.version };
    await request("PATCH", memoryPath(memory.id), { body });
}

interface Props {
    memory: FullMemory;
    unsaved?: Partial<Draft>;
    onClose: () => void;
}

export function EditMemory({ memory, unsaved = {}, onClose: close }: Props) {
    const { changed } = useWorkspace();
    const [original] = useState(memory);
    const page = useLoad(useCallback(() => pageOfSection(original), [original])).data;
    /** The newer version that a save ran into. */
    const [theirs, setTheirs] = useState<FullMemory>();
    const [edits, setEdits] = useState(unsaved);
    const onClose = useKept(Object.keys(edits).length ? { memory: original, edits } : undefined, close);
    const [reason, setReason] = useState("");
    const base = theirs ?? original;
    // A label that only repeats the content follows it, or it would keep showing the old statement.
    const content = edits.content ?? base.content;
    const isStale = !hasOwnLabel(base) && hasOwnLabel({ label: base.label, content });
    const derived = isStale ? { label: shorten(content.trim(), 80) } : {};
    const draft = { ...draftOf(base), ...derived, ...edits };
    const field = (name: keyof Draft) => ({
        label: LABELS[name],
        value: draft[name],
        onChange: (value: string) => setEdits({ ...edits, [name]: value }),
    });

    const save = async () => {
        // Only changed fields are sent, so that the other editor's changes to the rest survive.
        const changes = differences(draftOf(base), draft).map((name): [string, unknown] =>
            name === "valid_to" && !draft.valid_to ? ["reopen", true] : [name, encode(name, draft[name])],
        );
        try {
            const body = { ...Object.fromEntries(changes), reason, expected_version: base.version };
            if (changes.length) await request("PATCH", memoryPath(base.id), { body });
        } catch (error) {
            if (!(error instanceof ApiError && error.code === "version_conflict")) throw error;
            setTheirs(await request<FullMemory>("GET", memoryPath(base.id)));
            return;
        }
        onClose();
        const isReworded = changes.length > 0 && changes.every(([name]) => name === "content" || name === "label");
        const undo = async () => {
            const saved = await request<FullMemory>("GET", memoryPath(base.id));
            if (saved.content !== draft.content.trim() && saved.content !== draft.content)
                throw new Error("Somebody has changed it again. Its history has all versions.");
            await revert(saved, base);
            changed("The earlier wording is back.");
        };
        changed(changes.length ? "Memory saved." : "Nothing changed.", isReworded ? undo : undefined);
    };
    const cancel = () => {
        onClose();
        if (theirs) changed("Kept the other edit.");
    };

    return (
        <FormDialog
            title="Edit note"
            submit={theirs ? "Save my changes anyway" : "Save"}
            onSubmit={save}
            onClose={cancel}
        >
            {page && <Maintained page={page} />}
            {theirs && (
                <div key={theirs.version} class="notice stack" role="alert">
                    <strong>Someone else edited this memory first. Your changes are not saved yet.</strong>
                    <Facts
                        items={{
                            [`Version ${theirs.version}`]: formatTime(theirs.updated_at),
                            ...Object.fromEntries(
                                differences(draftOf(original), draftOf(theirs)).map((name) => [
                                    LABELS[name],
                                    draftOf(theirs)[name] || "None",
                                ]),
                            ),
                        }}
                    />
                </div>
            )}
            <TextField {...field("content")} rows={4} required autofocus />
            <details>
                <summary>More</summary>
                <div class="stack">
                    <TextField {...field("label")} required />
                    <TextField {...field("tags")} hint="Separated by commas." />
                    <div class="columns">
                        <TextField {...field("valid_from")} type="datetime-local" required />
                        <TextField
                            {...field("valid_to")}
                            type="datetime-local"
                            hint="Closes the memory. Clear it to reopen."
                        />
                    </div>
                    <TextField
                        label="Reason"
                        hint="Optional. Kept with the new version."
                        value={reason}
                        onChange={setReason}
                    />
                </div>
            </details>
        </FormDialog>
    );
}
