import { useCallback } from "preact/hooks";
import { Part } from "../browse/Part.tsx";
import { useLoad, type Loaded } from "../ui/async.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { Approvals, type ApprovalLists } from "./Approvals.tsx";
import { Conflicts, loadConflicts } from "./Conflicts.tsx";
import { Duplicates, loadPairs } from "./Duplicates.tsx";

export function Inbox({ approvals }: { approvals: Loaded<ApprovalLists | null> }) {
    const { project, revision } = useWorkspace();
    const conflicts = useLoad(
        useCallback(() => loadConflicts(project), [project]),
        revision,
    );
    const duplicates = useLoad(
        useCallback(() => loadPairs(project), [project]),
        revision,
    );
    const isEmpty =
        !approvals.data?.pending.length &&
        conflicts.data?.conflicts.length === 0 &&
        duplicates.data?.pairs.length === 0;
    return (
        <main class="page">
            <h1>Inbox</h1>
            {isEmpty && (
                <Empty title="Nothing waits for you">Approvals, conflicts and possible duplicates appear here.</Empty>
            )}
            <Approvals loaded={approvals} />
            <Await value={conflicts}>
                {(found) =>
                    found.conflicts.length > 0 && (
                        <Part title="Conflicts">
                            <p class="muted">
                                Keep the memory that is true. The other is closed and stays in the history.
                            </p>
                            <Conflicts {...found} />
                        </Part>
                    )
                }
            </Await>
            <Await value={duplicates}>
                {(found) =>
                    found.pairs.length > 0 && (
                        <Part title="Possible duplicates">
                            <p class="muted">
                                Similar wording can hide a different meaning, so these were not merged automatically.
                            </p>
                            <Duplicates {...found} />
                        </Part>
                    )
                }
            </Await>
        </main>
    );
}
