// What waits beside a page for a person's decision.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Lines } from "../context/Lines.tsx";
import type { Context } from "../context/load.ts";
import { Failures } from "./Failures.tsx";

const SHOWN_PER_STEP = 4;

export const isAnythingWaiting = ({ others, failures, hidden_failures }: Context) =>
    [others, failures, hidden_failures].some((list) => list?.length);

export function Waiting({ project, page }: { project: string; page: Context }) {
    const { others = [], failures = [], hidden_failures = [] } = page;
    return (
        <>
            <Queue
                title="Suggestions"
                hint="Said in conversations. Agents get one after you confirm it."
                items={others.filter((line) => line.suggested)}
            >
                {(lines) => <Lines lines={lines} isWaiting />}
            </Queue>
            <Queue
                title="Recurring failures"
                hint="Agents are not told of these. Make a trap of one that they should avoid."
                items={failures}
            >
                {(shown) => <Failures project={project} failures={shown} />}
            </Queue>
            <Queue
                title="Not on the page"
                hint="These did not fit, and search still finds them. A pinned line comes first."
                items={others.filter((line) => !line.suggested)}
            >
                {(lines) => <Lines lines={lines} isWaiting />}
            </Queue>
            {page.warnings?.some((warning) => warning.startsWith("others_cut")) && (
                <p class="muted">There is more than is listed here. Search finds the rest.</p>
            )}
            {hidden_failures.length > 0 && (
                <details>
                    <summary>Failures that are hidden or have a trap ({hidden_failures.length})</summary>
                    <Failures project={project} failures={hidden_failures} />
                </details>
            )}
        </>
    );
}

interface QueueProps<T> {
    title: string;
    hint: string;
    items: T[];
    children: (shown: T[]) => ComponentChildren;
}

function Queue<T>({ title, hint, items, children }: QueueProps<T>) {
    const [shown, setShown] = useState(SHOWN_PER_STEP);
    if (!items.length) return null;
    return (
        <section class="queue" aria-label={title}>
            <h3>
                {title} <span class="badge">{items.length}</span>
            </h3>
            <small>{hint}</small>
            {children(items.slice(0, shown))}
            {items.length > shown && (
                <button type="button" class="link" onClick={() => setShown(shown * SHOWN_PER_STEP)}>
                    Show more
                </button>
            )}
        </section>
    );
}
