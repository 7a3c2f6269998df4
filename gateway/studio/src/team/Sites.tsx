// The team's links to other sites. Only an operator changes them.
import { useLoad } from "../ui/async.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { loadPeers } from "./api.ts";

const patterns = (all: string[] = []) => all.join(", ") || "–";

export function Sites() {
    const { data: peers = [], error, reload } = useLoad(loadPeers);
    if (!peers.length) return <ErrorNotice error={error} retry={reload} />;
    return (
        <section class="stack">
            <h2>Other sites</h2>
            <Table label="Other sites" columns={["Site", "State", "Lag", "Leaves", "Arrives"]}>
                {peers.map(({ name, state, error, feeds: [feed] }) => (
                    <tr key={name}>
                        <th scope="row">{name}</th>
                        <td>
                            {feed?.shares_nothing ? "shares nothing" : state}
                            <small>{feed?.mismatches[0] ?? feed?.error ?? error}</small>
                        </td>
                        <td>{Math.round(feed?.outbound_lag_seconds ?? 0)} s</td>
                        <td>
                            {patterns(feed?.outbound)}
                            {feed?.rules.some(({ send, turns }) => send && turns) && (
                                <small>Conversations may leave too</small>
                            )}
                        </td>
                        <td>{patterns(feed?.inbound)}</td>
                    </tr>
                ))}
            </Table>
        </section>
    );
}
