// Search over notes and conversations, for people.
import { useCallback, useState } from "preact/hooks";
import { Selection } from "../browse/Selection.tsx";
import { SearchBox } from "../explore/SearchBox.tsx";
import { EraseText } from "../team/Erase.tsx";
import { useLoad } from "../ui/async.ts";
import { Menu } from "../ui/Menu.tsx";
import { href, type Route } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { FilterRow } from "./FilterRow.tsx";
import { search } from "./load.ts";
import { Results } from "./Results.tsx";

export function Search({ route }: { route: Route }) {
    const { q: query = "", by = "", days = "", order = "" } = route;
    const { project, revision, team, changed } = useWorkspace();
    const [erasing, setErasing] = useState<string>();
    const loaded = useLoad(
        useCallback(
            async () => (query ? search(project, query, { by, days, order }) : undefined),
            [project, query, by, days, order],
        ),
        revision,
    );
    const onErase =
        team && ((text: string) => setErasing(text.toLowerCase().includes(query.toLowerCase()) ? query : text));
    const onErased = (message: string) => {
        // The query may be the secret.
        location.replace(href({ q: "" }));
        changed(message);
    };
    return (
        <main class="explore">
            <div class="scroll">
                <div class="page dense">
                    <h1 class="visually-hidden">Search</h1>
                    <div class="row">
                        <SearchBox query={query} page="search" autofocus />
                        <Menu
                            label="Actions for all memory"
                            items={[
                                team && {
                                    title: "Erase a text from memory",
                                    danger: true,
                                    onSelect: () => setErasing(""),
                                },
                            ]}
                        />
                    </div>
                    {query && <FilterRow filters={{ by, days, order }} />}
                    {query ? (
                        <Await value={loaded}>
                            {(found) =>
                                found?.matches.length ? (
                                    <Results key={query} found={found} onErase={onErase} />
                                ) : (
                                    <Empty title="Nothing found">
                                        Try other words{(by || days) && ", another person or period"}
                                        {project && ", or all projects"}.
                                    </Empty>
                                )
                            }
                        </Await>
                    ) : (
                        <Empty title="Search notes, documents and chats">
                            Each match shows who said it, when, and what came of it.
                        </Empty>
                    )}
                    {erasing !== undefined && (
                        <EraseText text={erasing} onErased={onErased} onClose={() => setErasing(undefined)} />
                    )}
                </div>
            </div>
            {route.memory && <Selection key={route.memory} id={route.memory} />}
        </main>
    );
}
