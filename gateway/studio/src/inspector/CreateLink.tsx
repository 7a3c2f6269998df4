import { useCallback, useEffect, useState } from "preact/hooks";
import { PAGE_BUDGET, tool } from "../api/client.ts";
import type { Memory, Relationship } from "../api/types.ts";
import { RELATIONSHIPS, typeOf } from "../graph/model.ts";
import { useLoad } from "../ui/async.ts";
import { TypeBadge } from "../ui/badges.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { SelectField, TextField } from "../ui/fields.tsx";
import { shorten } from "../ui/format.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";

const TYPING_DEBOUNCE_MS = 250;

interface Props {
    source: Memory;
    candidates: Memory[];
    onLinked: (source: string) => void;
    onClose: () => void;
}

export function CreateLink({ source, candidates, onLinked, onClose }: Props) {
    const { changed } = useWorkspace();
    const [relationship, setRelationship] = useState<Relationship>("relates_to");
    const [text, setText] = useState("");
    const [query, setQuery] = useState("");
    const [target, setTarget] = useState("");
    useEffect(() => {
        const timer = setTimeout(() => setQuery(text.trim()), TYPING_DEBOUNCE_MS);
        return () => clearTimeout(timer);
    }, [text]);
    const { project } = source;
    const load = useCallback(async (): Promise<Memory[]> => {
        if (!query) return candidates;
        const options = { retrieval_mode: "graph", max_nodes: 10, max_depth: 0, token_budget: PAGE_BUDGET } as const;
        return (await tool("query_graph", { query, project, ...options })).nodes;
    }, [query, project, candidates]);
    const found = useLoad(load);
    const others = found.data?.filter(({ id }) => id !== source.id) ?? [];

    const create = async () => {
        if (!others.some(({ id }) => id === target)) throw new Error("Choose the memory to link to.");
        await tool("store_edge", { source_id: source.id, target_id: target, relationship });
        onClose();
        onLinked(source.id);
        changed("Link created.");
    };

    return (
        <FormDialog title="Link memories" submit="Create link" onSubmit={create} onClose={onClose}>
            <p class="turn text">{shorten(source.content, 200)}</p>
            <div class="columns">
                <SelectField
                    label="Relationship"
                    options={RELATIONSHIPS}
                    value={relationship}
                    onChange={setRelationship}
                />
                <TextField label="Find a memory" value={text} onChange={setText} autofocus />
            </div>
            <div class="choices" role="radiogroup" aria-label="Target">
                <Await value={found}>
                    {() =>
                        others.length ? (
                            others.map(({ id, content, ...rest }) => (
                                <label key={id} class="check">
                                    <input
                                        type="radio"
                                        name="target"
                                        checked={id === target}
                                        onChange={() => setTarget(id)}
                                    />
                                    <span class="excerpt">{content}</span>
                                    <TypeBadge type={typeOf(rest)} />
                                </label>
                            ))
                        ) : (
                            <p class="muted">{query ? "Nothing found." : "Search for the memory to link to."}</p>
                        )
                    }
                </Await>
            </div>
        </FormDialog>
    );
}
