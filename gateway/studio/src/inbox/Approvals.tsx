import { useState } from "preact/hooks";
import { hasStatus, request } from "../api/client.ts";
import type { Approval, Schemas } from "../api/types.ts";
import { fetchPages, useAction, type Loaded } from "../ui/async.ts";
import { capitalize, formatTime, projectName, words } from "../ui/format.ts";
import { Await, ErrorNotice } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";
import { HeldWrite } from "./HeldWrite.tsx";
import { Author } from "../ui/Author.tsx";

const CARDS_MAX = 10;
const PAGE_SIZE = 200;
/** A tenant has at most 200 pending and 200 ended approvals. */
const PAGES_MAX = 2;

export interface ApprovalLists {
    /** Oldest first. */
    pending: Approval[];
    /** Newest first. */
    ended: Approval[];
}

/** Null if the credential may not list approvals. */
export async function loadApprovals(): Promise<ApprovalLists | null> {
    try {
        const pages = await fetchPages(PAGES_MAX, async (after) => {
            const query = { limit: PAGE_SIZE, after };
            const page = await request<Schemas["ApprovalPage"]>("GET", "api/approvals", { query });
            return { ...page, next_cursor: page.next_after };
        });
        const all = pages.flatMap((page) => page.approvals);
        return {
            pending: all.filter(({ status }) => status === "pending"),
            ended: all.filter(({ status }) => status !== "pending").reverse(),
        };
    } catch (error) {
        if (hasStatus(error, 403) || hasStatus(error, 404)) return null;
        throw error;
    }
}

export function Approvals({ loaded }: { loaded: Loaded<ApprovalLists | null> }) {
    const [shown, setShown] = useState(CARDS_MAX);
    const [problem, setProblem] = useState<Error>();
    return (
        <Await value={loaded}>
            {(lists) =>
                lists && (
                    <>
                        <ErrorNotice error={problem} />
                        {lists.pending.length > 0 && (
                            <div>
                                <h2>Approvals</h2>
                                <p class="muted">
                                    Writes in any project that a policy holds until an administrator approves them.
                                </p>
                            </div>
                        )}
                        {lists.pending.slice(0, shown).map((approval) => (
                            <ApprovalCard key={approval.id} listed={approval} onProblem={setProblem} />
                        ))}
                        {lists.pending.length > shown && (
                            <button type="button" onClick={() => setShown(shown + CARDS_MAX)}>
                                Show more
                            </button>
                        )}
                        {lists.ended.length > 0 && <Ended approvals={lists.ended} />}
                    </>
                )
            }
        </Await>
    );
}

function ApprovalCard({ listed, onProblem }: { listed: Approval; onProblem: (problem?: Error) => void }) {
    const { author, canApprove, changed } = useWorkspace();
    const [complete, setComplete] = useState<Approval>();
    const [note, setNote] = useState("");
    const action = useAction();
    const { id, operation, namespace, requester, created_at, expires_at } = listed;
    const { preview = [], preview_truncated } = complete ?? listed;
    const path = `api/approvals/${encodeURIComponent(id)}`;
    const isOwn = requester === author;

    const showAll = async () => {
        const approval = await request<Approval>("GET", path);
        if (approval.status === "pending") setComplete(approval);
        else changed(`Approval ${id} is no longer pending.`);
    };
    const decide = async (decision: "approve" | "reject") => {
        // The first decision stands, and an approved write can still be refused.
        const { status, failure } = await request<Approval>("POST", path, { body: { decision, note } });
        if (status === (decision === "approve" ? "executed" : "rejected")) {
            onProblem(undefined);
            changed(decision === "approve" ? "Approved. The change is stored." : "Rejected. Nothing was stored.");
        } else {
            const outcome = status === "failed" ? `failed: ${failure ?? ""}` : `was already ${status}.`;
            onProblem(new Error(`Approval ${id} ${outcome}`));
            changed(`Approval ${id} ${outcome}`);
        }
    };
    const command = (label: string, work: () => Promise<void>, style?: string) => (
        <button type="button" class={style} aria-disabled={action.busy} onClick={() => action.run(work)}>
            {label}
        </button>
    );

    return (
        <article class="card stack approval" aria-label={`Approval ${id}`}>
            <div>
                <strong>
                    {capitalize(words(operation))} in {projectName(namespace)}
                </strong>
                <p>
                    <small>
                        Approval {id} · {isOwn ? "you" : <Author id={requester} />} · {formatTime(created_at)} · expires{" "}
                        {formatTime(expires_at)}
                    </small>
                </p>
            </div>
            <HeldWrite operation={operation} lines={preview} />
            <ErrorNotice error={action.error} />
            <div class="row end">
                {(isOwn || !canApprove) && <small>Waiting for {canApprove ? "another" : "an"} administrator.</small>}
                {canApprove && (
                    <>
                        <input
                            aria-label="Decision note"
                            placeholder="Note (optional)"
                            value={note}
                            onInput={(event) => setNote(event.currentTarget.value)}
                        />
                        {command("Reject", () => decide("reject"), "danger")}
                    </>
                )}
                {/* Only a write that is shown in full can be approved. */}
                {preview_truncated
                    ? command("Show all of it", showAll)
                    : canApprove && !isOwn && command("Approve", () => decide("approve"), "primary")}
            </div>
        </article>
    );
}

function Ended({ approvals }: { approvals: Approval[] }) {
    return (
        <details>
            <summary>Earlier approvals</summary>
            <Table label="Earlier approvals" columns={["Approval", "Write", "Requester", "Outcome"]}>
                {approvals.map(
                    ({ id, operation, namespace, requester, created_at, status, decided_by, note, failure }) => (
                        <tr key={id}>
                            <th scope="row">{id}</th>
                            <td>
                                {capitalize(words(operation))} in {projectName(namespace)}
                                <small>{formatTime(created_at)}</small>
                            </td>
                            <td>
                                <Author id={requester} />
                            </td>
                            <td>
                                <span
                                    class={`badge ${status === "executed" ? "good" : status === "failed" ? "bad" : ""}`}
                                >
                                    {status}
                                </span>
                                <small>
                                    {decided_by && <Author id={decided_by} />}
                                    {[note, failure].map((part) => part && ` · ${part}`)}
                                </small>
                            </td>
                        </tr>
                    ),
                )}
            </Table>
        </details>
    );
}
