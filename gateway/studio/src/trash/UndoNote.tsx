import { useCallback } from "preact/hooks";
import { useLoad } from "../ui/async.ts";
import { count } from "../ui/format.ts";
import { loadPeriod } from "./load.ts";

async function describe(projects: string[]): Promise<string> {
    const periods = [];
    for (const project of projects) periods.push(await loadPeriod(project));
    const [shortest, longest] = [Math.min(...periods), Math.max(...periods)];
    if (longest <= 0) return "This cannot be undone, because the trash is off here.";
    if (!shortest) return "Part of this cannot be undone, because the trash is off in some of these projects.";
    return `This can be undone on the Trash page for ${shortest < longest ? "at least " : ""}${count(shortest, "day")}.`;
}

/** Says whether a deletion in these projects can be undone. Each project can have its own period. */
export function UndoNote({ projects }: { projects: (string | undefined)[] }) {
    const distinct = JSON.stringify([...new Set(projects.map((project) => project ?? ""))]);
    const { data, loading } = useLoad(useCallback(() => describe(JSON.parse(distinct) as string[]), [distinct]));
    return (
        <p aria-live="polite">
            {loading
                ? "Checking whether this can be undone…"
                : (data ?? "The trash could not be checked, so this may be permanent.")}
        </p>
    );
}
