import { navigate } from "../ui/route.ts";
import { useWorkspace } from "../workspace.ts";

export function AuthorFilter() {
    const { names, authorFilter } = useWorkspace();
    // A filter that came with a link can be cleared even by somebody who may not list names.
    if (!names.length && !authorFilter) return null;
    const uses = new Map<string, number>();
    for (const { name } of names) uses.set(name, (uses.get(name) ?? 0) + 1);
    return (
        <select
            class="filter"
            aria-label="Author"
            value={authorFilter}
            onChange={(event) => navigate({ person: event.currentTarget.value })}
        >
            <option value="">All authors</option>
            {authorFilter && !names.some(({ id }) => id === authorFilter) && (
                <option value={authorFilter}>{authorFilter}</option>
            )}
            {names.map(({ id, name }) => (
                <option key={id} value={id}>
                    {uses.get(name) === 1 ? name : `${name} (${id})`}
                </option>
            ))}
        </select>
    );
}
