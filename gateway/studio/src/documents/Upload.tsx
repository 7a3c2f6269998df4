// Uploads files one after another, and reports on each.
import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { FormDialog } from "../ui/Dialog.tsx";
import { capitalize, count } from "../ui/format.ts";
import { Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { importedNamesakes, namesakeOf, upload, type Held, type Page } from "./api.ts";
import { ChooseCharset } from "./ChooseCharset.tsx";
import { ReleaseHeld } from "./ReleaseHeld.tsx";
import { ACCEPTED, needsCharset } from "./read.ts";

const FILES_MAX = 200;

/** A file whose held text can be released. */
interface Waiting {
    held: Held;
    file: File;
    replaced?: Page;
    encoding?: string;
}

interface Outcome {
    name: string;
    text: string;
    hasFailed?: boolean;
    waiting?: Waiting;
}

interface Question {
    title: string;
    submit: string;
    text: string;
}

export interface Uploads {
    /** With `replaced`, the one file takes that page's place. */
    send: (files: File[], replaced?: Page) => void;
    /** The same after a question, because a drop may have been meant for somewhere else. */
    drop: (files: File[], replaced: Page) => void;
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
    const [question, setQuestion] = useState<Question & { answer: (agrees: boolean) => void }>();
    const [reviewed, setReviewed] = useState<Waiting>();
    const [undecoded, setUndecoded] = useState<{ file: File; answer: (charset?: string) => void }>();
    const uploadAsking = async (file: File, replaced?: Page) => {
        const into = replaced?.project ?? project;
        try {
            return { ...(await upload(into, file, { replaced })), encoding: undefined };
        } catch (error) {
            if (!needsCharset(error)) throw error;
            const encoding = await new Promise<string | undefined>((answer) => setUndecoded({ file, answer }));
            setUndecoded(undefined);
            if (!encoding) throw error;
            return { ...(await upload(into, file, { replaced, encoding })), encoding };
        }
    };
    const release = async (waiting: Waiting) => {
        const { file, replaced, held, encoding } = waiting;
        // Unless the stored page has stayed, the first upload has given it the file's name.
        const unreplaced = held.keeps_page ? replaced : undefined;
        const { notes } = await upload(replaced?.project ?? project, file, {
            replaced: unreplaced,
            release: true,
            encoding,
        });
        const outcome = { name: file.name, text: notes.map(capitalize).join(" ") };
        setOutcomes((all) => all.map((one) => (one.waiting === waiting ? outcome : one)));
        setReviewed(undefined);
        if (replaced) onReplaced?.(file.name.normalize("NFC"));
        changed(`Stored ${file.name}.`);
    };
    const run = async (files: File[], replaced?: Page) => {
        const done: Outcome[] = [];
        for (const file of files) {
            setProgress(`Reading ${file.name} (${done.length + 1} of ${files.length})…`);
            try {
                const refusal = refusalOf(file, files, replaced);
                if (refusal) throw new Error(refusal);
                const { notes, held, encoding } = await uploadAsking(file, replaced);
                const waiting = held && { held, file, replaced, encoding };
                done.push({ name: file.name, text: notes.map(capitalize).join(" "), waiting });
                if (replaced && !held?.keeps_page) onReplaced?.(file.name.normalize("NFC"));
            } catch (error) {
                const why = capitalize(error instanceof Error ? error.message : "");
                done.push({ name: file.name, text: `Not stored. ${why}`, hasFailed: true });
            }
            setOutcomes([...done]);
        }
        setProgress("");
        const stored = done.filter(({ hasFailed, waiting }) => !hasFailed && !waiting?.held.keeps_page).length;
        if (stored) changed(`Stored ${count(stored, "document")}.`);
    };
    const ask = async (asked: Question) => {
        const agrees = await new Promise<boolean>((answer) => setQuestion({ ...asked, answer }));
        setQuestion(undefined);
        return agrees;
    };
    /** Resolves to the files that may be stored. A file must not take another's place only because both are called "invoice". */
    const confirmed = async (files: File[]) => {
        const namesakes: File[] = [];
        for (const file of files.slice(0, FILES_MAX)) {
            if (await namesakeOf(project, file.name)) namesakes.push(file);
        }
        const replaces =
            !namesakes.length ||
            (await ask({
                title: `Replace ${count(namesakes.length, "document")} of the same name?`,
                submit: "Replace",
                text: `Agents would get only the new text of ${namesakes.map(({ name }) => name).join(", ")}. To keep both, cancel and rename the file.`,
            }));
        const newNames = files.filter((file) => !namesakes.includes(file)).map(({ name }) => name.normalize("NFC"));
        const imported = await importedNamesakes(project, newNames);
        const addsCopies =
            !imported.length ||
            (await ask({
                title: "Add a second document of the same name?",
                submit: "Add it",
                text: `The project gets ${imported.map(({ path, source }) => `${path} from “${source}”`).join(", ")}. An upload does not replace that, so agents would get both. To update it, change its file there.`,
            }));
        const isCopy = (file: File) =>
            imported.some(({ path }) => path.normalize("NFC").split("/").at(-1) === file.name.normalize("NFC"));
        return files.filter((file) => (namesakes.includes(file) ? replaces : addsCopies || !isCopy(file)));
    };
    const send = (files: File[], replaced?: Page) => {
        const store = async () => {
            try {
                await run(replaced ? files : await confirmed(files), replaced);
            } catch (error) {
                const text = `Not stored. ${capitalize(error instanceof Error ? error.message : "")}`;
                setOutcomes(files.slice(0, FILES_MAX).map(({ name }) => ({ name, text, hasFailed: true })));
            }
        };
        if (files.length) queue.current = queue.current.then(store);
    };
    const drop = (files: File[], replaced: Page) => {
        const names = files.map(({ name }) => name).join(", ");
        const text = `Agents would get only the text of ${names} in its place.`;
        void ask({ title: `Replace ${replaced.path}?`, submit: "Replace", text }).then(
            (agrees) => agrees && send(files, replaced),
        );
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
            {progress && !undecoded && <Spinner>{progress}</Spinner>}
            {outcomes.length > 0 && (
                <ul class="stack outcomes" aria-label="Uploads" aria-live="polite">
                    {outcomes.map(({ name, text, hasFailed, waiting }, at) => (
                        <li key={at} class={hasFailed ? "notice error" : "notice"}>
                            <span>
                                <strong>{name}</strong>: {text}
                            </span>
                            {waiting && (
                                <button type="button" onClick={() => setReviewed(waiting)}>
                                    Show held text
                                </button>
                            )}
                        </li>
                    ))}
                </ul>
            )}
            {question && (
                <FormDialog
                    title={question.title}
                    submit={question.submit}
                    onSubmit={() => {
                        question.answer(true);
                        return Promise.resolve();
                    }}
                    onClose={() => question.answer(false)}
                >
                    <p>{question.text}</p>
                </FormDialog>
            )}
            {undecoded && <ChooseCharset {...undecoded} />}
            {reviewed && (
                <ReleaseHeld
                    name={reviewed.file.name}
                    held={reviewed.held}
                    onRelease={() => release(reviewed)}
                    onClose={() => setReviewed(undefined)}
                />
            )}
        </>
    );
    return { send, drop, choose, view };
}
