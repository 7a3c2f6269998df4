import { useCallback, useState } from "preact/hooks";
import { loadPeople } from "../people/load.ts";
import { useLoad } from "../ui/async.ts";
import { formatNumber } from "../ui/format.ts";
import { Await, Spinner } from "../ui/states.tsx";
import { Activity } from "./Activity.tsx";
import { Connected } from "./Connected.tsx";
import { MostRecalled } from "./MostRecalled.tsx";
import { loadUsage, type Usage } from "./usage.ts";

const PERIODS = [7, 14, 30, 90];

export function Overview() {
    const [days, setDays] = useState(14);
    const [refreshes, setRefreshes] = useState(0);
    const people = useLoad(loadPeople, refreshes);
    const usage = useLoad(
        useCallback(() => loadUsage(days), [days]),
        refreshes,
    );
    return (
        <main class="page wide">
            <div class="row between">
                <div class="row">
                    <h1>Overview</h1>
                    <span class="muted">All projects</span>
                </div>
                <div class="row">
                    {usage.loading && usage.data && <Spinner />}
                    <select
                        aria-label="Period"
                        value={days}
                        onChange={(event) => setDays(Number(event.currentTarget.value))}
                    >
                        {PERIODS.map((length) => (
                            <option key={length} value={length}>
                                Last {length} days
                            </option>
                        ))}
                    </select>
                    <button type="button" onClick={() => setRefreshes(refreshes + 1)}>
                        Refresh
                    </button>
                </div>
            </div>
            <Await value={people}>{(loaded) => <Connected {...loaded} />}</Await>
            <Await value={usage}>
                {(loaded) => (
                    <>
                        {loaded.truncated && (
                            <p class="notice">
                                The oldest events of this period were not read, so the counts are too low.
                            </p>
                        )}
                        <Totals usage={loaded} />
                        <Activity usage={loaded} />
                        <MostRecalled memories={loaded.memories} />
                    </>
                )}
            </Await>
        </main>
    );
}

export function Totals({ usage: { total, recalled, recalled_from_colleagues: shared } }: { usage: Usage }) {
    return (
        <dl class="totals">
            <div class="card">
                <dt>Recalls</dt>
                <dd>{formatNumber(total.recalls)}</dd>
            </div>
            <div class="card">
                <dt>Writes</dt>
                <dd>{formatNumber(total.writes)}</dd>
            </div>
            <div class="card">
                <dt>Written by a colleague</dt>
                <dd>
                    {recalled ? `${Math.round((100 * shared) / recalled)}%` : "–"}{" "}
                    <small>
                        {formatNumber(shared)} of {formatNumber(recalled)} recalled
                    </small>
                </dd>
            </div>
        </dl>
    );
}
