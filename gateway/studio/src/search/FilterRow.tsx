// The server applies these before it cuts the matches. They are in the address, so that Back and a link keep them.
import { navigate } from "../ui/route.ts";
import { useWorkspace } from "../workspace.ts";
import type { Filters } from "./load.ts";

const PERIODS = {
    "Any time": "",
    "Last 24 hours": "1",
    "Last 7 days": "7",
    "Last 30 days": "30",
    "Last 90 days": "90",
};

export function FilterRow({ filters }: { filters: Filters }) {
    const { names, own } = useWorkspace();
    const others = new Set([...names.filter(({ id }) => id !== own?.id).map(({ name }) => name), filters.by]);
    const people = [...others].filter((name) => name && name !== "me").map((name) => [name, name]);
    const select = (label: string, name: keyof Filters, options: string[][]) => (
        <select
            aria-label={label}
            value={filters[name]}
            onChange={(event) => navigate({ [name]: event.currentTarget.value })}
        >
            {options.map(([title, value]) => (
                <option key={value} value={value}>
                    {title}
                </option>
            ))}
        </select>
    );
    return (
        <div class="row">
            {select("Person", "by", [["Anybody", ""], ["You", "me"], ...people])}
            {select("Period", "days", Object.entries(PERIODS))}
            {select("Order", "order", [
                ["Best first", ""],
                ["Newest first", "newest"],
            ])}
        </div>
    );
}
