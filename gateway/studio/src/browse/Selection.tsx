import { useCallback } from "preact/hooks";
import { loadNeighbourhood, withSessionOf } from "../explore/load.ts";
import { GraphView } from "../graph/GraphView.tsx";
import { MemoryInspector } from "../inspector/MemoryInspector.tsx";
import { useLoad } from "../ui/async.ts";
import { IconButton } from "../ui/Icon.tsx";
import { navigate, toConversation, toLink, toMemory } from "../ui/route.ts";
import { useShortcut } from "../ui/shortcut.ts";
import { useWorkspace } from "../workspace.ts";

const showInGraph = (memory: string) => navigate({ page: "graph", memory, q: "" });

/** The memory that is open beside the list, with its neighbourhood. */
export function Selection({ id }: { id: string }) {
    const { revision } = useWorkspace();
    const { data: graph } = useLoad(
        useCallback(async () => withSessionOf(await loadNeighbourhood(id)), [id]),
        revision,
    );
    const close = () => navigate(toMemory());
    useShortcut("Escape", close);
    return (
        <section class="inspector reading" aria-label="Inspector">
            <IconButton icon="close" label="Close inspector" onClick={close} />
            <MemoryInspector id={id} candidates={graph?.memories ?? []} onExpand={showInGraph}>
                {graph && graph.memories.length > 1 && (
                    <GraphView
                        graph={graph}
                        visible={graph}
                        selected={id}
                        onSelectMemory={(other) => other && navigate(toMemory(other))}
                        onSelectLink={(link) => navigate(toLink(link))}
                        onSelectConversation={(session, project) => navigate(toConversation(session, project))}
                        onExpand={showInGraph}
                    />
                )}
            </MemoryInspector>
        </section>
    );
}
