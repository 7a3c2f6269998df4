import { useState } from "preact/hooks";

/** One page of a loaded list, and the handlers for its `Pager`. */
export function usePaged<T>(items: T[], size: number) {
    const [wanted, setWanted] = useState(0);
    const last = Math.max(Math.ceil(items.length / size) - 1, 0);
    const page = Math.min(wanted, last);
    return {
        shown: items.slice(page * size, (page + 1) * size),
        previous: page > 0 ? () => setWanted(page - 1) : undefined,
        next: page < last ? () => setWanted(page + 1) : undefined,
    };
}
