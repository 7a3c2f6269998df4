// Search over notes and conversations, for people.
import { useCallback, useState } from "preact/hooks";
import { SearchBox } from "../explore/SearchBox.tsx";
import { EraseText } from "../team/Erase.tsx";
import { useLoad } from "../ui/async.ts";
import { Menu } from "../ui/Menu.tsx";
import { href } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { search } from "./load.ts";
import { Results } from "./Results.tsx";

export function Search({ query }: { query: string }) {
    const { project, revision, team, changed } = useWorkspace();
    const [erasing, setErasing] = useState<string>();
    const loaded = useLoad(
        useCallback(async () => (query ? search(project, query) : undefined), [project, query]),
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
        <main class="page dense">
            <h1 class="visually-hidden">Search</h1>
            <div class="row">
                <SearchBox query={query} page="search" autofocus />
                <Menu
                    label="Actions for all memory"
                    items={[
                        team && { title: "Erase a text from memory", danger: true, onSelect: () => setErasing("") },
                    ]}
                />
            </div>
            {query ? (
                <Await value={loaded}>
                    {(found) =>
                        found?.matches.length ? (
                            <Results key={query} found={found} onErase={onErase} />
                        ) : (
                            <Empty title="Nothing found">
                                {project ? "Try other words, or all projects." : "Try other words."}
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
        </main>
    );
}
