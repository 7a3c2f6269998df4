import { useCallback, useState } from "preact/hooks";
import { request } from "../../api/client.ts";
import type { AuditEvent, AuditQuery, Schemas } from "../../api/types.ts";
import { useLoad } from "../../ui/async.ts";
import { Dialog } from "../../ui/Dialog.tsx";
import { Facts } from "../../ui/Facts.tsx";
import { formatNumber, formatTime, words } from "../../ui/format.ts";
import { Await, Empty, Spinner } from "../../ui/states.tsx";
import { Table } from "../../ui/Table.tsx";

const PAGE_SIZE = 50;

export type Query = AuditQuery & { tenant_id: string };

/** The events that match a query, newest first and one page at a time. */
export function Events({ query, nameOf }: { query: Query; nameOf: (actor: string) => string | undefined }) {
    /** The cursors of the pages that led to this one. */
    const [cursors, setCursors] = useState<string[]>([]);
    const [opened, setOpened] = useState<AuditEvent>();
    const after = cursors.at(-1);
    const loaded = useLoad(
        useCallback(() => {
            const options = { query: { ...query, limit: PAGE_SIZE, after } };
            return request<Schemas["AuditEvents"]>("GET", "api/admin/audit-events", options);
        }, [query, after]),
    );
    const next = loaded.data?.next_cursor;
    const turn = (label: string, target: string[] | false) => {
        const isEnabled = target && !loaded.loading;
        return (
            <button
                type="button"
                data-repeatable
                aria-disabled={!isEnabled}
                onClick={() => isEnabled && setCursors(target)}
            >
                {label}
            </button>
        );
    };
    return (
        <section class="stack" aria-label="Events" aria-busy={loaded.loading}>
            <div class="row between">
                <small>Newest first. Reads and refusals appear after a few seconds.</small>
                <div class="row">
                    {loaded.loading && loaded.data && <Spinner />}
                    <small role="status">Page {cursors.length + 1}</small>
                    {turn("Newer", cursors.length > 0 && cursors.slice(0, -1))}
                    {turn("Older", !!next && [...cursors, next])}
                </div>
            </div>
            <Await value={loaded}>
                {({ events }) =>
                    events.length ? (
                        <Table label="Audit events" columns={["Event", "Time", "Type", "Actor", "Resource", "Status"]}>
                            {events.map((event) => (
                                <EventRow
                                    key={event.event_id}
                                    event={event}
                                    actor={nameOf(event.actor_id)}
                                    onOpen={() => setOpened(event)}
                                />
                            ))}
                        </Table>
                    ) : next ? (
                        <Empty title="No match on this page">Choose Older to search further back.</Empty>
                    ) : (
                        <Empty title={after ? "No older events match" : "No events match"} />
                    )
                }
            </Await>
            {opened && <EventDetails event={opened} onClose={() => setOpened(undefined)} />}
        </section>
    );
}

function EventRow({ event, actor, onOpen }: { event: AuditEvent; actor?: string; onOpen: () => void }) {
    const { calls = 0, unlisted_ids = 0 } = event.metadata;
    const more = event.resource_ids.length - 1 + unlisted_ids;
    return (
        <tr>
            <th scope="row">
                <button type="button" class="link" onClick={onOpen}>
                    {event.event_id}
                </button>
            </th>
            <td>{formatTime(event.created_at_ms, "medium")}</td>
            <td>
                {event.event_type}
                {calls > 0 && (
                    <small>
                        {event.action} × {formatNumber(calls)}
                    </small>
                )}
            </td>
            <td>
                {actor ?? (event.actor_id || "system")}
                {actor && <small>{event.actor_id}</small>}
            </td>
            <td>
                <code>{event.resource_id || "–"}</code>
                {more > 0 && <small>and {formatNumber(more)} more</small>}
            </td>
            <td>
                <span class={event.status === "ok" ? "badge good" : "badge bad"}>{event.status}</span>
                <small>{event.error_code}</small>
            </td>
        </tr>
    );
}

function EventDetails({ event, onClose }: { event: AuditEvent; onClose: () => void }) {
    const counts = Object.entries(event.metadata).map(([name, value]) => (
        <p key={name}>
            {name.endsWith("_at_ms")
                ? `${words(name.slice(0, -"_ms".length))} ${formatTime(value, "medium")}`
                : `${words(name)}: ${formatNumber(value)}`}
        </p>
    ));
    return (
        <Dialog title={`Event ${event.event_id}`} onClose={onClose}>
            <Facts
                items={{
                    Time: event.created_at,
                    Type: event.event_type,
                    Action: event.action,
                    Status: [event.status, event.error_code].filter(Boolean).join(": "),
                    Actor: event.actor_id,
                    Request: event.request_id && <code>{event.request_id}</code>,
                    Counts: counts.length > 0 && counts,
                    Resource: event.resource_type,
                    IDs: event.resource_ids.length > 0 && <code class="text">{event.resource_ids.join("\n")}</code>,
                    Hash: <code>{event.hash}</code>,
                    Signed: event.signature && formatTime(event.signature.signed_at_ms, "medium"),
                }}
            />
        </Dialog>
    );
}
