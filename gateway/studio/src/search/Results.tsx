import { useMemo, useState } from "preact/hooks";
import { count } from "../ui/format.ts";
import { matcherOf } from "../ui/highlight.tsx";
import { grouped, type search } from "./load.ts";
import { Result, type Erasable } from "./matches.tsx";

const GROUPS_PER_STEP = 8;

export function Results({ found, onErase }: Erasable & { found: Awaited<ReturnType<typeof search>> }) {
    const [shown, setShown] = useState(GROUPS_PER_STEP);
    const matcher = useMemo(() => matcherOf(found.words), [found]);
    const groups = grouped(found.matches);
    const all = count(found.matches.length, "match", "matches");
    return (
        <>
            <span class="muted" role="status">
                {found.isCut ? `The best ${all}. More words find others.` : all}
            </span>
            {found.isWeak && <p class="notice">Nothing matches closely. These are the nearest.</p>}
            <ol class="card matches" aria-label="Results">
                {groups.slice(0, shown).map((group) => (
                    <Result key={group[0].id} group={group} matcher={matcher} onErase={onErase} />
                ))}
            </ol>
            {groups.length > shown && (
                <button type="button" onClick={() => setShown(shown + GROUPS_PER_STEP)}>
                    Show more
                </button>
            )}
        </>
    );
}
