import { useState } from "preact/hooks";
import { countPeople, formatNumber } from "../ui/format.ts";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, toAuthor } from "../ui/route.ts";
import { Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import type { Measure, Tally, Usage } from "./usage.ts";

const PAGE_SIZE = 10;
const SHADES = 3;

const formatDay = (day: string) =>
    new Date(day).toLocaleDateString("en", { month: "short", day: "numeric", timeZone: "UTC" });

export function Activity({ usage: { days, people, total } }: { usage: Usage }) {
    const [measure, setMeasure] = useState<Measure>("recalls");
    const { shown, ...pager } = usePaged(
        people.toSorted((a, b) => b[measure] - a[measure]),
        PAGE_SIZE,
    );
    const daily = ({ byDay }: Tally) => days.map((day) => byDay.get(day)?.[measure] ?? 0);
    const peak = people.reduce((most, person) => Math.max(most, ...daily(person)), 1);
    const cells = (tally: Tally) => (
        <>
            <td>{formatNumber(tally.recalls)}</td>
            <td>{formatNumber(tally.writes)}</td>
            {daily(tally).map((value, index) => (
                <td key={days[index]} data-shade={tally === total ? undefined : Math.ceil((SHADES * value) / peak)}>
                    {formatNumber(value)}
                </td>
            ))}
        </>
    );
    return (
        <section class="stack activity">
            <div class="row between">
                <div class="row">
                    <h2>Activity</h2>
                    <select
                        aria-label="Daily count"
                        value={measure}
                        onChange={(event) => setMeasure(event.currentTarget.value as Measure)}
                    >
                        <option value="recalls">Recalls per day (UTC)</option>
                        <option value="writes">Writes per day (UTC)</option>
                    </select>
                </div>
                <Pager {...pager}>{countPeople(people.length)}</Pager>
            </div>
            {people.length ? (
                <Table label="Activity" columns={["Person", "Recalls", "Writes", ...days.map(formatDay)]}>
                    <tr>
                        <th scope="row">Everybody</th>
                        {cells(total)}
                    </tr>
                    {shown.map((person) => (
                        <tr key={person.id}>
                            <th scope="row">
                                <a href={href(toAuthor(person.id))} title={person.name}>
                                    {person.name}
                                </a>
                            </th>
                            {cells(person)}
                        </tr>
                    ))}
                </Table>
            ) : (
                <Empty title="No writes or recalls in this period" />
            )}
        </section>
    );
}
