import { useEffect } from "preact/hooks";
import { hasStatus, request } from "../api/client.ts";
import type { Cluster, Conditions, Schemas, Sites } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { count, formatNumber } from "../ui/format.ts";
import { Await, Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";

const REFRESH_SECONDS = 5;

const loadCluster = () => request<Cluster>("GET", "api/admin/cluster");
const loadConditions = () => request<Conditions>("GET", "api/admin/cluster/conditions");
const loadBusiest = () => request<Schemas["Busiest"]>("GET", "api/admin/cluster/busiest");
const loadSites = () => request<Sites>("GET", "api/admin/sites");

function usePolling<T>(load: () => Promise<T>) {
    const loaded = useLoad(load);
    const { loading, error, reload } = loaded;
    useEffect(() => {
        if (loading || hasStatus(error, 403)) return;
        const timer = setTimeout(reload, REFRESH_SECONDS * 1000);
        return () => clearTimeout(timer);
    }, [loading, error, reload]);
    return loaded;
}

export function ClusterPage() {
    const cluster = usePolling(loadCluster);
    return (
        <main class="page wide">
            <div class="row between">
                <h1>Cluster</h1>
                {cluster.data && (
                    <small>
                        Replication factor {cluster.data.replication} · data format {cluster.data.format_version} ·
                        refreshed every {REFRESH_SECONDS} s
                    </small>
                )}
            </div>
            {hasStatus(cluster.error, 403) ? (
                <Empty title="This page needs an operator key">Your key administers its own tenant only.</Empty>
            ) : (
                <Await value={cluster}>
                    {({ nodes, shards }) => (
                        <>
                            <section class="stack">
                                <h2>Conditions</h2>
                                <ConditionList />
                            </section>
                            <section class="stack">
                                <h2>Nodes</h2>
                                <Nodes nodes={nodes} />
                            </section>
                            <section class="stack">
                                <h2>Load</h2>
                                <Busiest />
                            </section>
                            <section class="stack">
                                <h2>Peers</h2>
                                <Peers />
                            </section>
                            <section class="stack">
                                <h2>Shards</h2>
                                <Shards shards={shards} />
                            </section>
                        </>
                    )}
                </Await>
            )}
        </main>
    );
}

const Status = ({ ok, children }: { ok: boolean; children: string }) => (
    <span class={ok ? "badge good" : "badge bad"}>{children}</span>
);

function ConditionList() {
    return (
        <Await value={usePolling(loadConditions)}>
            {({ conditions }) =>
                conditions.length === 0 ? (
                    <p>Nothing needs attention.</p>
                ) : (
                    <Table label="Conditions" columns={["Severity", "Problem", "Remedy"]}>
                        {conditions
                            .filter(({ caused_by }) => !caused_by)
                            .map(({ severity, message, remedy }) => (
                                <tr key={message}>
                                    <th scope="row">
                                        <span class={severity === "critical" ? "badge bad" : "badge"}>{severity}</span>
                                    </th>
                                    <td>{message}</td>
                                    <td>{remedy}</td>
                                </tr>
                            ))}
                    </Table>
                )
            }
        </Await>
    );
}

function Busiest() {
    return (
        <Await value={usePolling(loadBusiest)}>
            {({ tenants, keys }) =>
                tenants.length === 0 ? (
                    <p>No node has served a call in the last minute.</p>
                ) : (
                    <>
                        <Table label="Busiest tenants" columns={["Tenant", "Calls a minute"]}>
                            {tenants.map(({ tenant_id, calls_per_minute }) => (
                                <tr key={tenant_id}>
                                    <th scope="row">{tenant_id}</th>
                                    <td>{formatNumber(calls_per_minute)}</td>
                                </tr>
                            ))}
                        </Table>
                        <Table label="Busiest keys" columns={["Credential", "Name", "Tenant", "Calls a minute"]}>
                            {keys.map(({ credential, name, tenant_id, calls_per_minute }) => (
                                <tr key={`${tenant_id} ${credential}`}>
                                    <th scope="row">{credential}</th>
                                    <td>{name ?? "–"}</td>
                                    <td>{tenant_id}</td>
                                    <td>{formatNumber(calls_per_minute)}</td>
                                </tr>
                            ))}
                        </Table>
                    </>
                )
            }
        </Await>
    );
}

function Nodes({ nodes }: Pick<Cluster, "nodes">) {
    return (
        <Table label="Nodes" columns={["Node", "Status", "Address", "Zone", "Version", "Replicas", "Leader of"]}>
            {nodes.map((node) => (
                <tr key={node.node}>
                    <th scope="row">{node.node}</th>
                    <td>
                        {node.state === "gone" ? (
                            <span class="badge">decommissioned</span>
                        ) : (
                            <Status ok={node.answers && !node.degraded.length}>
                                {node.answers ? node.state : "unreachable"}
                            </Status>
                        )}
                        {node.degraded.map((reason) => (
                            <small key={reason}>{reason}</small>
                        ))}
                    </td>
                    <td>{node.address || "–"}</td>
                    <td>{node.zone || "–"}</td>
                    <td>{node.version ?? "–"}</td>
                    <td>{node.replicas ?? "–"}</td>
                    <td>{node.leads === null ? "–" : count(node.leads, "shard")}</td>
                </tr>
            ))}
        </Table>
    );
}

function Shards({ shards }: Pick<Cluster, "shards">) {
    return (
        <Table label="Shards" columns={["Shard", "Leader", "Term", "Applied index", "Replica lag (log entries)"]}>
            {shards.map(({ shard, leader, term, replicas }) => {
                const newest = Math.max(0, ...replicas.map((replica) => replica.applied_index ?? 0));
                return (
                    <tr key={shard}>
                        <th scope="row">{shard}</th>
                        <td>{leader === null ? <Status ok={false}>no leader</Status> : `node ${leader}`}</td>
                        <td>{term ?? "–"}</td>
                        <td>{formatNumber(newest)}</td>
                        <td>
                            <span class="badges">
                                {replicas.map(({ replica, node, applied_index, halted }) => (
                                    <span
                                        key={replica}
                                        class={halted || applied_index === null ? "badge bad" : "badge"}
                                    >
                                        node {node}:{" "}
                                        {halted ??
                                            (applied_index === null
                                                ? "unreachable"
                                                : formatNumber(newest - applied_index))}
                                    </span>
                                ))}
                            </span>
                        </td>
                    </tr>
                );
            })}
        </Table>
    );
}

function Peers() {
    return (
        <Await value={usePolling(loadSites)}>
            {({ peers }) =>
                peers.length === 0 ? (
                    <Empty title="No federated sites">
                        <span>
                            Add one with <code>waggle site invite</code>.
                        </span>
                    </Empty>
                ) : (
                    <Table
                        label="Peers"
                        columns={["Site", "Status", "Tenant", "Outbound lag", "Inbound lag", "Quarantined"]}
                    >
                        {peers.flatMap((peer) =>
                            (peer.feeds.length ? peer.feeds : [undefined]).map((feed) => (
                                <tr key={`${peer.name}/${feed?.tenant ?? ""}`}>
                                    <th scope="row">{peer.name}</th>
                                    <td>
                                        <Status ok={peer.state === "connected" && !feed?.error}>{peer.state}</Status>
                                        <small>{feed?.error ?? peer.error}</small>
                                    </td>
                                    {feed ? (
                                        <>
                                            <td>{feed.tenant}</td>
                                            <td>
                                                {feed.truncated && "at least "}
                                                {count(feed.outbound_lag_records, "record")},{" "}
                                                {feed.outbound_lag_seconds.toFixed(1)} s
                                            </td>
                                            <td>{count(feed.inbound_lag_records, "record")}</td>
                                            <td>{feed.quarantined}</td>
                                        </>
                                    ) : (
                                        <td colSpan={4}>Nothing is shared.</td>
                                    )}
                                </tr>
                            )),
                        )}
                    </Table>
                )
            }
        </Await>
    );
}
