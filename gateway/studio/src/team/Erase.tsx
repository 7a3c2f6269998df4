import { useState } from "preact/hooks";
import { patiently, request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { count, countMemories } from "../ui/format.ts";

/** Scans the whole tenant, and says what it found. */
export async function erase(selector: object, path = "api/admin/erasures"): Promise<string> {
    let [memories, turns, review, hasResidue] = [0, 0, 0, false];
    let after: string | null | undefined;
    do {
        const body = { ...selector, after: after ?? undefined };
        const page = await patiently(() => request<Schemas["ErasedPage"]>("POST", path, { body }));
        [memories, turns, review] = [memories + page.memories, turns + page.turns, review + (page.review?.length ?? 0)];
        hasResidue ||= !!page.residue;
        after = page.next;
    } while (after);
    if (hasResidue)
        throw new Error(
            "Some of it is still stored. Stop whatever writes it and try again; `waggle erase` says where it is.",
        );
    const kept = review ? ` (${countMemories(review)} that colleagues rewrote will stay)` : "";
    return `${countMemories(memories)} and ${count(turns, "turn")}${kept}`;
}

interface Props {
    text: string;
    onErased: (message: string) => void;
    onClose: () => void;
}

/** Counts what contains a text, and erases it after a confirmation. */
export function EraseText({ text: initial, onErased, onClose }: Props) {
    const [text, setText] = useState(initial);
    const [found, setFound] = useState<{ text: string; counts: string }>();
    const isCounted = found?.text === text;
    const submit = async () => {
        const counts = await erase({ text: text.trim(), dry_run: !isCounted });
        if (!isCounted) {
            setFound({ text, counts });
            return;
        }
        onClose();
        onErased(`Erased ${counts}. The server removes them from its files in the background.`);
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
        </FormDialog>
    );
}
