// Turns the sparse rows of a usage report into a table of people and days.
import { request } from "../api/client.ts";
import type { Person, PersonName, Schemas } from "../api/types.ts";
import { byName } from "../people/load.ts";

const DAY_MS = 86_400_000;

export type Measure = "recalls" | "writes";
type Counts = Record<Measure, number>;

export interface Tally extends Counts {
    byDay: Map<string, Counts>;
}

const emptyTally = (): Tally => ({ recalls: 0, writes: 0, byDay: new Map() });

function add(tally: Tally, { day, recalls, writes }: Schemas["DailyUsage"]): void {
    const before = tally.byDay.get(day) ?? { recalls: 0, writes: 0 };
    tally.byDay.set(day, { recalls: before.recalls + recalls, writes: before.writes + writes });
    tally.recalls += recalls;
    tally.writes += writes;
}

export async function loadUsage(length: number) {
    const { days: rows, ...report } = await request<Schemas["UsageReport"]>("GET", "api/usage", {
        query: { days: length },
    });
    const total = emptyTally();
    const people = new Map<string, PersonName & Tally>();
    for (const row of rows) {
        const tally = people.get(row.person.id) ?? { ...row.person, ...emptyTally() };
        people.set(tally.id, tally);
        add(tally, row);
        add(total, row);
    }
    const period = Array.from({ length }, (_, ago) => new Date(Date.now() - ago * DAY_MS).toISOString().slice(0, 10));
    // The browser's clock may be on another day than the gateway's.
    const days = [...new Set([...period, ...total.byDay.keys()])].sort().reverse();
    return { ...report, days, total, people: [...people.values()].sort(byName) };
}

export type Usage = Awaited<ReturnType<typeof loadUsage>>;

export const isConnected = ({ last_used_at }: Person) =>
    !!last_used_at && Date.now() - Date.parse(last_used_at) < DAY_MS;
