import { useState } from "preact/hooks";
import type { Person } from "../api/types.ts";
import { countPeople, formatLastUse, formatNumber, shorten } from "../ui/format.ts";
import { isConnected } from "./usage.ts";

const SHOWN_AT_FIRST = 24;

const isHuman = ({ kind }: Person) => kind !== "service";

export function Connected({ people, truncated }: { people: Person[]; truncated: boolean }) {
    const [limit, setLimit] = useState(SHOWN_AT_FIRST);
    const members = people.filter(({ removed_at }) => !removed_at);
    const connected = members.filter(isConnected);
    return (
        <section class="card stack" aria-label="Connected">
            <div>
                <h2>Connected</h2>
                <p class="muted">
                    {formatNumber(connected.filter(isHuman).length)} of {truncated && "the first "}
                    {countPeople(members.filter(isHuman).length)} used a key or signed in during the last 24 hours.
                </p>
            </div>
            {connected.length > 0 && (
                <ul class="badges">
                    {connected.slice(0, limit).map(({ id, name, kind, last_used_at }) => (
                        <li key={id} class="badge good" title={formatLastUse(last_used_at)}>
                            {shorten(name, 40)}
                            {kind === "service" && " (service)"}
                        </li>
                    ))}
                </ul>
            )}
            {connected.length > SHOWN_AT_FIRST && (
                <button
                    type="button"
                    class="link"
                    onClick={() => setLimit(connected.length > limit ? Infinity : SHOWN_AT_FIRST)}
                >
                    {connected.length > limit ? "Show all" : "Show fewer"}
                </button>
            )}
        </section>
    );
}
