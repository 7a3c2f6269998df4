import { useCallback, useState } from "preact/hooks";
import { memoryPath, patiently, request } from "../api/client.ts";
import type { FullMemory, Schemas } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { count, countMemories, shorten } from "../ui/format.ts";

export interface Erased {
    /** How much was found, in words. */
    counts: string;
    /** Memories that stay, and may have erased words. */
    review: string[];
    /** Memories that go, and may have other people's work. */
    removed: string[];
}

/** Scans the whole tenant, and says what it found. */
export async function erase(selector: object, path = "api/admin/erasures"): Promise<Erased> {
    let [memories, turns, hasResidue] = [0, 0, false];
    const [review, removed] = [new Set<string>(), new Set<string>()];
    let after: string | null | undefined;
    do {
        const body = { ...selector, after: after ?? undefined };
        const page = await patiently(() => request<Schemas["ErasedPage"]>("POST", path, { body }));
        [memories, turns] = [memories + page.memories, turns + page.turns];
        for (const id of page.review ?? []) review.add(id);
        for (const id of page.removed ?? []) removed.add(id);
        hasResidue ||= !!page.residue;
        after = page.next;
    } while (after);
    if (hasResidue)
        throw new Error(
            "Some of it is still stored. Stop whatever writes it and try again; `waggle erase` says where it is.",
        );
    const counts = `${countMemories(memories)} and ${count(turns, "turn")}`;
    return { counts, review: [...review].filter((id) => !removed.has(id)), removed: [...removed] };
}

const LINKS_MAX = 200;
/** Each text takes a request. */
const TEXTS_MAX = 20;

/** Each opens in a new tab, so that the list stays. */
export function MemoryLinks({ label, ids }: { label: string; ids: string[] }) {
    if (!ids.length) return null;
    return (
        <div>
            <h3>{label}</h3>
            <ul aria-label={label}>
                {ids.slice(0, LINKS_MAX).map((id, at) => (
                    <li key={id}>
                        <a href={`#page=memories&memory=${id}`} target="_blank" rel="opener">
                            {at < TEXTS_MAX ? <MemoryText id={id} /> : <code>{id}</code>}
                        </a>
                    </li>
                ))}
                {ids.length > LINKS_MAX && (
                    <li>and {ids.length - LINKS_MAX} more, which the command waggle erase lists</li>
                )}
            </ul>
        </div>
    );
}

/** The ID stands for a memory that the reader cannot open. */
function MemoryText({ id }: { id: string }) {
    const { data } = useLoad(useCallback(() => request<FullMemory>("GET", memoryPath(id)), [id]));
    return data ? <>{shorten(data.content, 100)}</> : <code>{id}</code>;
}

export function Report({ erased: { review, removed }, onClose }: { erased: Erased; onClose: () => void }) {
    return (
        <Dialog title={review.length ? "Not finished: review these memories" : "Erased"} onClose={onClose}>
            {review.length > 0 && (
                <p>They stay, and may have erased words. Store the clean text anew, and erase the old.</p>
            )}
            <MemoryLinks label="Memories to review" ids={review} />
            {removed.length > 0 && <p>These went whole, with what others gave to them: {removed.join(", ")}</p>}
        </Dialog>
    );
}

interface Props {
    text: string;
    onErased: (message: string) => void;
    onClose: () => void;
}

/** Counts what contains a text, and erases it after a confirmation. */
export function EraseText({ text: initial, onErased, onClose }: Props) {
    const [text, setText] = useState(initial);
    const [found, setFound] = useState<Erased & { text: string }>();
    const [report, setReport] = useState<Erased>();
    if (report) return <Report erased={report} onClose={onClose} />;
    const isCounted = found?.text === text;
    const submit = async () => {
        const erased = await erase({ text: text.trim(), dry_run: !isCounted });
        if (!isCounted) {
            setFound({ text, ...erased });
            return;
        }
        if (erased.review.length) setReport(erased);
        else onClose();
        onErased(`Erased ${erased.counts}. The server removes them from its files in the background.`);
    };
    return (
        <FormDialog
            title="Erase a text"
            submit={isCounted ? "Erase for good" : "Find it"}
            danger={isCounted}
            onSubmit={submit}
            onClose={onClose}
        >
            <TextField
                label="Text"
                hint="Everything in the tenant that contains it goes, also personal memory and the trash. Replace a leaked secret as well."
                rows={3}
                value={text}
                onChange={setText}
                required
                autofocus
            />
            {isCounted && <p role="alert">This erases {found.counts}, and cannot be undone.</p>}
            {isCounted && <MemoryLinks label="Memories that go whole" ids={found.removed} />}
        </FormDialog>
    );
}
