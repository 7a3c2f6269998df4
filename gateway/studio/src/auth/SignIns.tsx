import { useState } from "preact/hooks";
import { BASE, request } from "../api/client.ts";
import { useLoad } from "../ui/async.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { formatDate, formatTime } from "../ui/format.ts";
import { Await, Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";
import { AddDevice } from "./AddDevice.tsx";
import { loadGrants, type Grant } from "./grants.ts";

const RIGHTS: Record<string, string> = {
    "graph:read": "read",
    "graph:write": "write",
    "admin:read": "see people and keys",
    "admin:write": "administer",
};

/** A browser and its tabs are one sign-in. */
function withoutTabs(grants: Grant[]): Grant[] {
    const current = grants.find((grant) => grant.current)?.browser;
    const listed = grants.filter(({ browser }) => !grants.some(({ id }) => id === browser));
    return listed.map((grant) => (grant.id === current ? { ...grant, current: true } : grant));
}

export function SignIns({ signOut }: { signOut: () => void }) {
    const { revision, changed } = useWorkspace();
    const loaded = useLoad(loadGrants, revision);
    const [ending, setEnding] = useState<Grant>();
    const [isAdding, setAdding] = useState(false);
    const end = async ({ id, current }: Grant) => {
        await request("DELETE", `api/me/grants/${encodeURIComponent(id)}`);
        setEnding(undefined);
        if (current) signOut();
        else changed("Ended the sign-in.");
    };
    return (
        <main class="page wide dense listing sign-ins">
            <div class="row between">
                <div>
                    <h1>Sign-ins</h1>
                    <p class="muted">
                        These applications may act in your name. They can choose their own names, so check the address
                        too.
                    </p>
                </div>
                <button type="button" class="primary" onClick={() => setAdding(true)}>
                    Add a device
                </button>
            </div>
            {isAdding && <AddDevice onClose={() => setAdding(false)} />}
            <Await value={loaded}>
                {({ grants }) =>
                    grants.length ? (
                        <Table
                            label="Sign-ins"
                            columns={["Application", "May", "Allowed", "Last renewed", "Expires", "Actions"]}
                        >
                            {withoutTabs(grants).map((grant) => (
                                <GrantRow key={grant.id} grant={grant} onEnd={() => setEnding(grant)} />
                            ))}
                        </Table>
                    ) : (
                        <Empty title="No applications are signed in">
                            Those that send an API key or an identity provider’s token are not listed.
                        </Empty>
                    )
                }
            </Await>
            {ending && (
                <FormDialog
                    title="End this sign-in?"
                    submit="End sign-in"
                    danger
                    onSubmit={() => end(ending)}
                    onClose={() => setEnding(undefined)}
                >
                    <p>
                        “<bdi>{ending.client_name}</bdi>” loses its access within seconds. What it wrote is kept.
                    </p>
                    {ending.current && <p>This tab uses it, so you will be signed out.</p>}
                    {!ending.current && ending.redirect_uri === new URL("studio/", BASE).href && (
                        <p>
                            If your company signs in with work accounts, also end that device’s session there. Otherwise
                            Studio signs in again by itself.
                        </p>
                    )}
                    {!ending.client_id && (
                        <p>
                            Its tabs are signed out. That browser then needs another device’s approval or a new
                            invitation to sign in. Other apps that it has allowed stay in this list until you end them.
                        </p>
                    )}
                </FormDialog>
            )}
        </main>
    );
}

function GrantRow({ grant, onEnd }: { grant: Grant; onEnd: () => void }) {
    return (
        <tr>
            <th scope="row">
                <bdi>{grant.client_name}</bdi>
                <span class="badges">
                    <small>
                        {grant.redirect_uri ||
                            (grant.client_id ? "Signed in with a device code" : "It can allow other applications")}
                    </small>
                    {grant.current && <span class="badge good">{grant.client_id ? "this tab" : "this browser"}</span>}
                </span>
            </th>
            <td>
                <span class="badges">
                    {grant.scopes.map((scope) => (
                        <span key={scope} class="badge" title={scope}>
                            {RIGHTS[scope] ?? scope}
                        </span>
                    ))}
                    {grant.resource.startsWith("/mcp/") && <small>only on {grant.resource}</small>}
                </span>
            </td>
            <td class="muted" data-column="Allowed">
                {formatDate(grant.created_at)}
            </td>
            <td class="muted" data-column="Last renewed">
                {formatTime(grant.renewed_at)}
            </td>
            <td class="muted" data-column="Expires">
                {formatDate(grant.expires_at)}
            </td>
            <td>
                <button type="button" class="danger" aria-label={`End ${grant.client_name}`} onClick={onEnd}>
                    End
                </button>
            </td>
        </tr>
    );
}
