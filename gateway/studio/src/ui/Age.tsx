import { formatTime } from "./format.ts";

const RELATIVE = new Intl.RelativeTimeFormat("en");
const MINUTES = { year: 525_600, month: 43_200, day: 1440, hour: 60, minute: 1 };

/** A unit is used from two of it on, because "1 month ago" would stand for up to 59 days. */
function ago(minutes: number): string {
    const [unit, size] = Object.entries(MINUTES).find(([, size]) => minutes >= 2 * size) ?? [];
    return unit && size ? RELATIVE.format(-Math.floor(minutes / size), unit as keyof typeof MINUTES) : "just now";
}

const UNITS: Record<string, number> = { min: MINUTES.minute, h: MINUTES.hour, d: MINUTES.day };

/** The gateway's `45min`, `3h` or `120d` in words. */
export function ageInWords(age: string): string {
    const [, amount, unit = ""] = /^(\d+)(\w+)$/.exec(age) ?? [];
    if (amount === "1" && unit !== "min") return unit === "d" ? "1 day ago" : "1 hour ago";
    return UNITS[unit] ? ago(Number(amount) * UNITS[unit]) : age;
}

export function Age({ time }: { time: string }) {
    return (
        <time dateTime={time} title={formatTime(time)}>
            {ago((Date.now() - Date.parse(time)) / 60_000)}
        </time>
    );
}
