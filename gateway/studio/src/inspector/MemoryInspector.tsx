import type { ComponentChildren } from "preact";
import { useCallback, useState } from "preact/hooks";
import { ApiError, memoryPath, PAGE_BUDGET, request, tool } from "../api/client.ts";
import type { FullMemory, Link, Memory } from "../api/types.ts";
import { pageOfSection } from "../documents/api.ts";
import { SectionText } from "../documents/Section.tsx";
import { hasOwnLabel, isOpenConflict, merge, titleOf, typeOf } from "../graph/model.ts";
import { useMayWrite } from "../project/names.ts";
import { undoOf, undoOfBatches } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { fetchPages, useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { StateBadges } from "../ui/badges.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { Facts } from "../ui/Facts.tsx";
import { count, formatDate, formatTime, labelOf, shorten, words } from "../ui/format.ts";
import { StoredText } from "../ui/StoredText.tsx";
import { href, navigate, toLink, toMemory } from "../ui/route.ts";
import { CopyButton } from "../ui/Secret.tsx";
import { useShortcut } from "../ui/shortcut.ts";
import { Await, Empty } from "../ui/states.tsx";
import { Writer } from "../ui/Writer.tsx";
import { useWorkspace } from "../workspace.ts";
import { AlsoSaid } from "./AlsoSaid.tsx";
import { CreateLink } from "./CreateLink.tsx";
import { EditMemory } from "./EditMemory.tsx";
import { Evidence } from "./Evidence.tsx";
import { type Deleted, deleteMemory, SourceChoice } from "./sources.tsx";
import { Versions } from "./Versions.tsx";

const HISTORY_PAGES_MAX = 5;

async function loadHistory(id: string) {
    const pages = await fetchPages(HISTORY_PAGES_MAX, (cursor) =>
        tool("get_node_history", { node_id: id, max_depth: 1, token_budget: PAGE_BUDGET, cursor }),
    );
    const { node, aliases = [], warnings } = pages[0];
    if ("deleted" in node) return { tombstone: node };
    // The history shortens long content to fit its budget, and an edit must start from all of it.
    const memory = await request<FullMemory>("GET", memoryPath(node.id));
    const { memories, links } = merge(
        { memories: [memory], links: [] },
        ...pages.map((page) => ({ memories: page.related_nodes ?? [], links: page.edges ?? [] })),
    );
    return {
        memory,
        // Without its page, a section can still be read as a note.
        page: await pageOfSection(memory).catch(() => undefined),
        aliases,
        related: memories,
        links: links.filter((link) => link.source_id === memory.id || link.target_id === memory.id),
        versions: pages.flatMap((page) => page.versions),
        truncated: !!pages.at(-1)?.next_cursor || !!warnings?.includes("neighbourhood_cut"),
    };
}

interface Props {
    id: string;
    /** Suggested targets for a new link. */
    candidates: Memory[];
    onExpand: (id: string) => void;
}

export function MemoryInspector({ id, children, ...props }: Props & { children?: ComponentChildren }) {
    const { revision } = useWorkspace();
    const history = useLoad(
        useCallback(() => loadHistory(id), [id]),
        revision,
    );
    return (
        <Await value={history}>
            {({ tombstone, memory, page, aliases, related, links, versions, truncated }) =>
                tombstone ? (
                    <Empty title="This memory was deleted">
                        By {tombstone.author && <Author id={tombstone.author} />} on {formatTime(tombstone.deleted_at)}.
                    </Empty>
                ) : (
                    <>
                        <Heading memory={memory} isSection={!!page} />
                        {page ? (
                            <SectionText memory={memory} page={page} />
                        ) : (
                            <div class="note-text">
                                <StoredText text={memory.content} />
                            </div>
                        )}
                        {memory.superseded_by && (
                            <p class="notice">
                                Replaced by{" "}
                                <a href={href(toMemory(memory.superseded_by))}>
                                    {titleIn(related, memory.superseded_by)}
                                </a>
                            </p>
                        )}
                        <Actions memory={memory} reload={history.reload} />
                        <Details>
                            <LinkActions memory={memory} {...props} />
                            <h3>Evidence</h3>
                            <Evidence memory={memory} />
                            <h3>Links</h3>
                            <Links id={memory.id} links={links} related={related} />
                            {children}
                            <h3>Fields</h3>
                            <Facts
                                items={{
                                    Kind: typeOf(memory),
                                    Confidence: memory.confidence,
                                    "Valid from": memory.valid_from && formatTime(memory.valid_from),
                                    "Valid until": memory.valid_to && formatTime(memory.valid_to),
                                    Due: memory.due && formatTime(memory.due),
                                    Author: memory.author && <Author id={memory.author} person={memory.person} />,
                                    "Origin site": memory.origin_site ?? "This site",
                                    Agent: memory.agent_id,
                                    Session: memory.session_id,
                                    Tags: memory.tags?.join(", "),
                                    "Also found by":
                                        aliases.length > 0 && aliases.map(({ text }) => <p key={text}>{text}</p>),
                                    Prompt: memory.source_prompt,
                                    Metadata: memory.metadata && <code>{JSON.stringify(memory.metadata)}</code>,
                                    ID: <code>{memory.id}</code>,
                                }}
                            />
                            <h3>Versions</h3>
                            <Versions memory={memory} versions={versions} />
                            {truncated && <p class="notice">This memory has more links or versions than are shown.</p>}
                        </Details>
                    </>
                )
            }
        </Await>
    );
}

function Heading({ memory, isSection }: { memory: FullMemory; isSection: boolean }) {
    return (
        <>
            <span class="badges">
                <StateBadges memory={memory} />
                <span>{labelOf(memory.project)}</span>
                <span class="project">
                    <Writer memory={memory} />
                </span>
                <span class="project">{formatDate(memory.updated_at)}</span>
            </span>
            {(isSection || hasOwnLabel(memory)) && <h2 class="text">{memory.label}</h2>}
        </>
    );
}

const DETAILS_KEY = "waggle-details";

/** Whoever follows links from note to note keeps it open. */
function Details({ children }: { children: ComponentChildren }) {
    const [isOpen, setOpen] = useState(() => sessionStorage.getItem(DETAILS_KEY) === "true");
    const toggle = (open: boolean) => {
        sessionStorage.setItem(DETAILS_KEY, String(open));
        setOpen(open);
    };
    return (
        <details open={isOpen} onToggle={(event) => toggle(event.currentTarget.open)}>
            <summary>Details</summary>
            {isOpen && children}
        </details>
    );
}

function LinkActions({ memory, candidates, onExpand }: Omit<Props, "id"> & { memory: FullMemory }) {
    const canWrite = useMayWrite()(memory.project);
    const [isLinking, setLinking] = useState(false);
    useShortcut("x", () => onExpand(memory.id));
    useShortcut("l", canWrite && (() => setLinking(true)));
    return (
        <div class="row">
            <button type="button" title="Add linked memories to the graph (X)" onClick={() => onExpand(memory.id)}>
                Expand
            </button>
            {canWrite && (
                <button type="button" title="Link to another memory (L)" onClick={() => setLinking(true)}>
                    Link
                </button>
            )}
            {isLinking && (
                <CreateLink
                    source={memory}
                    candidates={candidates}
                    onLinked={onExpand}
                    onClose={() => setLinking(false)}
                />
            )}
        </div>
    );
}

function Actions({ memory, reload }: { memory: FullMemory; reload: () => void }) {
    const { changed } = useWorkspace();
    const canWrite = useMayWrite()(memory.project);
    const [dialog, setDialog] = useState<"edit" | "delete">();
    const [withSources, setWithSources] = useState(false);
    const [messages, setMessages] = useState<string[]>([]);
    const close = () => {
        setDialog(undefined);
        setMessages([]);
    };
    useShortcut("e", canWrite && (() => setDialog("edit")));

    const remove = async () => {
        let deleted: Deleted;
        try {
            deleted = await deleteMemory(memory, withSources, messages);
        } catch (error) {
            if (!(error instanceof ApiError && error.code === "version_conflict")) throw error;
            reload();
            throw new Error("Someone else edited this memory first. Check its new text above before you delete it.", {
                cause: error,
            });
        }
        const { turns, batches } = deleted;
        const undo = turns ? undoOfBatches(batches, changed) : await undoOf(memory.id, memory.project, changed);
        navigate(toMemory());
        changed(turns ? `Memory and ${count(turns, "turn")} deleted.` : "Memory deleted.", undo);
    };

    return (
        <div class="row">
            {canWrite && (
                <button type="button" title="Edit (E)" onClick={() => setDialog("edit")}>
                    Edit
                </button>
            )}
            <CopyButton title="Copy link" text={`${location.origin}${location.pathname}#memory=${memory.id}`} />
            {canWrite && (
                <button type="button" class="danger" onClick={() => setDialog("delete")}>
                    Delete
                </button>
            )}
            {dialog === "edit" && <EditMemory memory={memory} onClose={close} />}
            {dialog === "delete" && (
                <FormDialog title="Delete this memory?" submit="Delete it" danger onSubmit={remove} onClose={close}>
                    <p class="turn text">{memory.content}</p>
                    <p>
                        Its versions and links go too. If it is only out of date, edit it and set “Valid until” instead.
                        A note that it replaced becomes current again.
                    </p>
                    <UndoNote projects={[memory.project]} />
                    <AlsoSaid id={memory.id} text={memory.content} chosen={messages} onChange={setMessages} />
                    {memory.evidence_records?.some((evidence) => evidence.turn_id) && (
                        <SourceChoice value={withSources} onChange={setWithSources} />
                    )}
                </FormDialog>
            )}
        </div>
    );
}

function titleIn(memories: Memory[], id: string): string {
    const memory = memories.find((other) => other.id === id);
    return memory ? shorten(titleOf(memory), 100) : "another memory";
}

function Links({ id, links, related }: { id: string; links: Link[]; related: Memory[] }) {
    if (!links.length) return <p class="muted">Not linked to other memories.</p>;
    return (
        <ul class="links" aria-label="Links">
            {links.map((link) => {
                const isOutgoing = link.source_id === id;
                const other = isOutgoing ? link.target_id : link.source_id;
                return (
                    <li key={link.id}>
                        <a href={href(toMemory(other))}>{titleIn(related, other)}</a>
                        <a class={isOpenConflict(link) ? "relation conflict" : "relation"} href={href(toLink(link.id))}>
                            {isOutgoing ? "→" : "←"} {words(link.relationship)} · {link.confidence}
                        </a>
                    </li>
                );
            })}
        </ul>
    );
}
