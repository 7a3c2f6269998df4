import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Key, Schemas } from "../api/types.ts";
import { fetchPages, useLoad } from "../ui/async.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { formatDate, formatLastUse } from "../ui/format.ts";
import { Icon } from "../ui/Icon.tsx";
import { Await, Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { CreateKey } from "./CreateKey.tsx";

const ROWS_MAX = 200;
const PAGES_MAX = 10;

export async function loadKeys() {
    const pages = await fetchPages(PAGES_MAX, async (after) => {
        const page = await request<Schemas["KeyPage"]>("GET", "api/admin/keys", { query: { after } });
        return { ...page, next_cursor: page.next };
    });
    return { keys: pages.flatMap((page) => page.keys), truncated: pages.at(-1)?.truncated };
}

function statusOf(key: Key): "revoked" | "expired" | "active" {
    if (key.revoked_at) return "revoked";
    return key.expires_at && Date.parse(key.expires_at) <= Date.now() ? "expired" : "active";
}

export function KeysPage({ tenants }: { tenants: string[] }) {
    const loaded = useLoad(loadKeys);
    const [filter, setFilter] = useState("");
    const [creating, setCreating] = useState(false);
    const [revoking, setRevoking] = useState<Key>();
    const matching = (loaded.data?.keys ?? [])
        .filter((key) =>
            `${key.name} ${key.person?.name ?? ""} ${key.tenant_id} ${key.key_id}`
                .toLowerCase()
                .includes(filter.trim().toLowerCase()),
        )
        .sort((a, b) => b.created_at.localeCompare(a.created_at));

    const operators = loaded.data?.keys.filter((key) => key.tenant_id === "system" && statusOf(key) === "active");
    // Nobody could make another.
    const isLastOperator = (key: Key) => operators?.length === 1 && operators[0] === key;

    const revoke = async (key: Key) => {
        await request("DELETE", `api/admin/keys/${encodeURIComponent(key.key_id)}`);
        setRevoking(undefined);
        loaded.reload();
    };

    return (
        <main class="page wide">
            <div class="row between">
                <h1>Keys</h1>
                <div class="row">
                    <input
                        type="search"
                        aria-label="Filter keys"
                        placeholder="Name, person, tenant or ID"
                        value={filter}
                        onInput={(event) => setFilter(event.currentTarget.value)}
                    />
                    <button type="button" class="primary" onClick={() => setCreating(true)}>
                        <Icon name="plus" /> New key
                    </button>
                </div>
            </div>
            <Await value={loaded}>
                {({ truncated }) => (
                    <>
                        {matching.length === 0 ? (
                            <Empty title="No key matches" />
                        ) : (
                            <Table
                                label="Keys"
                                columns={[
                                    "Name",
                                    "Person",
                                    "Tenant",
                                    "Scopes",
                                    "Created",
                                    "Last used",
                                    "Expires",
                                    "Status",
                                    "Action",
                                ]}
                            >
                                {matching.slice(0, ROWS_MAX).map((key) => (
                                    <KeyRow
                                        key={key.key_id}
                                        apiKey={key}
                                        onRevoke={isLastOperator(key) ? undefined : () => setRevoking(key)}
                                    />
                                ))}
                            </Table>
                        )}
                        {matching.length > ROWS_MAX && <p class="muted">More keys match. Use the filter.</p>}
                        {truncated && (
                            <p class="muted">
                                Not all keys were loaded. <code>waggle key list</code> shows the rest.
                            </p>
                        )}
                    </>
                )}
            </Await>
            {creating && (
                <CreateKey
                    tenants={tenants}
                    keys={loaded.data?.keys ?? []}
                    onCreated={loaded.reload}
                    onClose={() => setCreating(false)}
                />
            )}
            {revoking && (
                <FormDialog
                    title="Revoke this key?"
                    submit="Revoke key"
                    danger
                    onSubmit={() => revoke(revoking)}
                    onClose={() => setRevoking(undefined)}
                >
                    <p>
                        Clients that use “{revoking.name}” of tenant {revoking.tenant_id} lose access within seconds.
                        This cannot be undone.
                    </p>
                </FormDialog>
            )}
        </main>
    );
}

function KeyRow({ apiKey: key, onRevoke }: { apiKey: Key; onRevoke?: () => void }) {
    const status = statusOf(key);
    return (
        <tr>
            <th scope="row">
                {key.name}
                <small>
                    <code>{key.key_id}</code>
                </small>
            </th>
            <td title={key.person?.id}>{key.person?.name}</td>
            <td>{key.tenant_id}</td>
            <td>
                {key.scopes.join(", ")}
                <small>{key.permissions?.join(", ")}</small>
            </td>
            <td>{formatDate(key.created_at)}</td>
            <td>{formatLastUse(key.last_used_at)}</td>
            <td>{key.expires_at ? formatDate(key.expires_at) : "Never"}</td>
            <td>
                <span class={status === "active" ? "badge good" : "badge"}>{status}</span>
            </td>
            <td>
                {status === "active" && onRevoke && (
                    <button type="button" class="danger" onClick={onRevoke}>
                        Revoke
                    </button>
                )}
            </td>
        </tr>
    );
}
