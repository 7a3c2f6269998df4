// Uploads files one after another, and reports on each.
import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { capitalize, count } from "../ui/format.ts";
import { Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { upload, type Page } from "./api.ts";
import { ACCEPTED } from "./read.ts";

const FILES_MAX = 200;

interface Outcome {
    name: string;
    text: string;
    hasFailed?: boolean;
}

export interface Uploads {
    /** With `replaced`, the one file takes that page's place. */
    send: (files: File[], replaced?: Page) => void;
    /** Asks for the files first. */
    choose: (replaced?: Page) => void;
    /** The hidden input, the progress and the outcomes. */
    view: ComponentChildren;
}

function refusalOf(file: File, files: File[], replaced?: Page): string | undefined {
    if (replaced && files.length > 1) return "One document is replaced by one file.";
    if (files.indexOf(file) >= FILES_MAX) return `At most ${FILES_MAX} files are taken at once.`;
    return files.find(({ name }) => name === file.name) === file
        ? undefined
        : "Another of these files has the same name.";
}

export function useUploads(onReplaced?: (path: string) => void): Uploads {
    const { project, changed } = useWorkspace();
    const input = useRef<HTMLInputElement>(null);
    const target = useRef<Page | undefined>(undefined);
    const queue = useRef(Promise.resolve());
    const [outcomes, setOutcomes] = useState<Outcome[]>([]);
    const [progress, setProgress] = useState("");
    const run = async (files: File[], replaced?: Page) => {
        const done: Outcome[] = [];
        for (const file of files) {
            setProgress(`Reading ${file.name} (${done.length + 1} of ${files.length})…`);
            try {
                const refusal = refusalOf(file, files, replaced);
                if (refusal) throw new Error(refusal);
                const notes = await upload(replaced?.project ?? project, file, replaced);
                done.push({ name: file.name, text: notes.map(capitalize).join(" ") });
                if (replaced) onReplaced?.(file.name.normalize("NFC"));
            } catch (error) {
                const why = capitalize(error instanceof Error ? error.message : "");
                done.push({ name: file.name, text: `Not stored. ${why}`, hasFailed: true });
            }
            setOutcomes([...done]);
        }
        setProgress("");
        const stored = done.filter(({ hasFailed }) => !hasFailed).length;
        if (stored) changed(`Stored ${count(stored, "document")}.`);
    };
    const send = (files: File[], replaced?: Page) => {
        if (files.length) queue.current = queue.current.then(() => run(files, replaced));
    };
    const choose = (replaced?: Page) => {
        target.current = replaced;
        input.current?.toggleAttribute("multiple", !replaced);
        input.current?.click();
    };
    const view = (
        <>
            <input
                ref={input}
                type="file"
                hidden
                multiple
                accept={ACCEPTED}
                aria-label="Files"
                onChange={({ currentTarget }) => {
                    send([...(currentTarget.files ?? [])], target.current);
                    // The same file may be chosen again after an edit.
                    currentTarget.value = "";
                }}
            />
            {progress && <Spinner>{progress}</Spinner>}
            {outcomes.length > 0 && (
                <ul class="stack outcomes" aria-label="Uploads" aria-live="polite">
                    {outcomes.map(({ name, text, hasFailed }, at) => (
                        <li key={at} class={hasFailed ? "notice error" : "notice"}>
                            <span>
                                <strong>{name}</strong>: {text}
                            </span>
                        </li>
                    ))}
                </ul>
            )}
        </>
    );
    return { send, choose, view };
}
