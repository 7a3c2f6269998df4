import { useCallback, useState } from "preact/hooks";
import { ApiError, linkPath, memoryPath, request, tool } from "../api/client.ts";
import type { FullLink, FullMemory, Memory } from "../api/types.ts";
import { isOpenConflict } from "../graph/model.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { MemoryBadges } from "../ui/badges.tsx";
import { Author } from "../ui/Author.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { Facts } from "../ui/Facts.tsx";
import { capitalize, formatTime, words } from "../ui/format.ts";
import { href, navigate, toMemory } from "../ui/route.ts";
import { Await, ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

const CONFIDENCE: Record<string, string> = {
    explicit: "A person or agent created or confirmed this link.",
    inferred: "This link was stated in a conversation, or is a detected conflict.",
    weak: "This link is based on little evidence. Recall follows it for one step only.",
};

async function loadLink(id: string) {
    const link = await request<FullLink>("GET", linkPath(id));
    const end = (memory: string) => request<FullMemory>("GET", memoryPath(memory));
    const [source, target] = await Promise.all([end(link.source_id), end(link.target_id)]);
    return { link, source, target };
}

export function LinkInspector({ id }: { id: string }) {
    const { canWrite, revision, changed } = useWorkspace();
    const loaded = useLoad(
        useCallback(() => loadLink(id), [id]),
        revision,
    );
    const [deleting, setDeleting] = useState(false);
    const action = useWrite();

    const explainConflict = (error: unknown) => {
        if (!(error instanceof ApiError && error.code === "version_conflict")) throw error;
        loaded.reload();
        throw new Error("Someone else changed this link first. Check it and try again.");
    };
    const confirm = async ({ weight, version }: FullLink) => {
        await request("PATCH", linkPath(id), { body: { weight, expected_version: version } }).catch(explainConflict);
        changed("Link confirmed.");
    };
    const keepBoth = async () => {
        await tool("resolve_conflict", { edge_id: id });
        changed("Both memories are valid again.");
    };
    const remove = async ({ source_id, version }: FullLink) => {
        await request("DELETE", linkPath(id), { query: { expected_version: version } }).catch(explainConflict);
        navigate(toMemory(source_id));
        changed("Link deleted.");
    };

    return (
        <Await value={loaded}>
            {({ link, source, target }) => (
                <>
                    <span class="badges">
                        <span class="badge">{link.confidence}</span>
                        {isOpenConflict(link) && <span class="badge bad">open conflict</span>}
                    </span>
                    <h2>{capitalize(words(link.relationship))}</h2>
                    <p class="muted">{CONFIDENCE[link.confidence]}</p>
                    <End memory={source} />
                    <p class="relation">↓ {words(link.relationship)}</p>
                    <End memory={target} />
                    <div class="row">
                        {isOpenConflict(link) && <a href={href({ page: "inbox" })}>Open the inbox</a>}
                        {canWrite && link.resolution?.winner && (
                            <button type="button" aria-disabled={action.busy} onClick={() => action.run(keepBoth)}>
                                Keep both instead
                            </button>
                        )}
                        {canWrite && link.confidence !== "explicit" && (
                            <button
                                type="button"
                                aria-disabled={action.busy}
                                onClick={() => action.run(() => confirm(link))}
                            >
                                Confirm link
                            </button>
                        )}
                        {canWrite && (
                            <button type="button" class="danger" onClick={() => setDeleting(true)}>
                                Delete
                            </button>
                        )}
                    </div>
                    <ErrorNotice error={action.error} />
                    <h3>Details</h3>
                    <Facts
                        items={{
                            Weight: link.weight.toFixed(2),
                            Origin: words(link.origin),
                            Reason: link.reason,
                            "Shared words": link.shared_terms?.join(", "),
                            "Resolved by": link.resolution?.by && <Author id={link.resolution.by} />,
                            Resolution: link.resolution?.note,
                            Author: link.author && <Author id={link.author} />,
                            Created: formatTime(link.created_at),
                        }}
                    />
                    {deleting && (
                        <FormDialog
                            title="Delete this link?"
                            submit="Delete link"
                            danger
                            onSubmit={() => remove(link)}
                            onClose={() => setDeleting(false)}
                        >
                            <p>Both memories remain as they are.</p>
                            <UndoNote projects={[source.project]} />
                        </FormDialog>
                    )}
                </>
            )}
        </Await>
    );
}

function End({ memory }: { memory: Memory }) {
    return (
        <a class="result card" href={href(toMemory(memory.id))}>
            <span class="excerpt">{memory.content}</span>
            <MemoryBadges memory={memory} />
        </a>
    );
}
