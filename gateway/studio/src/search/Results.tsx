import { useMemo, useState } from "preact/hooks";
import { count } from "../ui/format.ts";
import { matcherOf } from "../ui/highlight.tsx";
import { Empty } from "../ui/states.tsx";
import { grouped, newestFirst, type search } from "./load.ts";
import { Result, type Erasable } from "./matches.tsx";

const GROUPS_PER_STEP = 8;
const DAY_MS = 86_400_000;
const PERIODS = { "Any time": Infinity, "Last 24 hours": 1, "Last 7 days": 7, "Last 30 days": 30, "Last 90 days": 90 };

export function Results({ found, onErase }: Erasable & { found: Awaited<ReturnType<typeof search>> }) {
    const [person, setPerson] = useState("");
    const [days, setDays] = useState(Infinity);
    const [order, setOrder] = useState("best");
    const [shown, setShown] = useState(GROUPS_PER_STEP);
    const matcher = useMemo(() => matcherOf(found.words), [found]);
    const people = [...new Set([...found.matches.map(({ by }) => by), person].filter(Boolean))].sort();
    const matches = found.matches.filter(
        ({ by, at }) => (!person || by === person) && Date.now() - Date.parse(at) <= days * DAY_MS,
    );
    const groups = grouped(order === "newest" ? newestFirst(matches) : matches);
    const all = count(found.matches.length, "match", "matches");
    return (
        <>
            <div class="row">
                <select aria-label="Person" value={person} onChange={(event) => setPerson(event.currentTarget.value)}>
                    <option value="">Anybody</option>
                    {people.map((name) => (
                        <option key={name} value={name}>
                            {name}
                        </option>
                    ))}
                </select>
                <select
                    aria-label="Period"
                    value={days}
                    onChange={(event) => setDays(Number(event.currentTarget.value))}
                >
                    {Object.entries(PERIODS).map(([title, value]) => (
                        <option key={title} value={value}>
                            {title}
                        </option>
                    ))}
                </select>
                <select aria-label="Order" value={order} onChange={(event) => setOrder(event.currentTarget.value)}>
                    <option value="best">Best first</option>
                    <option value="newest">Newest first</option>
                </select>
                <span class="muted" role="status">
                    {matches.length < found.matches.length && `${matches.length} of `}
                    {found.isCut
                        ? `${matches.length < found.matches.length ? "the" : "The"} best ${all}. More words find others.`
                        : all}
                </span>
            </div>
            {found.isWeak && <p class="notice">Nothing matches closely. These are the nearest.</p>}
            {groups.length ? (
                <ol class="card matches" aria-label="Results">
                    {groups.slice(0, shown).map((group) => (
                        <Result key={group[0].id} group={group} matcher={matcher} onErase={onErase} />
                    ))}
                </ol>
            ) : (
                <Empty title="No match passes these filters" />
            )}
            {groups.length > shown && (
                <button type="button" onClick={() => setShown(shown + GROUPS_PER_STEP)}>
                    Show more
                </button>
            )}
        </>
    );
}
