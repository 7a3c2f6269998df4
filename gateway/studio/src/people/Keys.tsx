// The keys that no colleague holds: invitations that wait, and applications.
import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Key, Person, Schemas } from "../api/types.ts";
import { invite, type Invited } from "../team/api.ts";
import { InvitationDialog } from "../team/Invitations.tsx";
import { Age } from "../ui/Age.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { Checkbox, TextField } from "../ui/fields.tsx";
import { formatDate } from "../ui/format.ts";
import { Menu } from "../ui/Menu.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { NewKey } from "../ui/Secret.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

const PAGE_SIZE = 10;

const revoke = (key: Key) => request("DELETE", `api/admin/keys/${encodeURIComponent(key.key_id)}`);

export function PendingInvitations({ keys }: { keys: Key[] }) {
    const { changed } = useWorkspace();
    const action = useWrite();
    const [invited, setInvited] = useState<Invited>();
    const pending = keys.filter((key) => key.invited_until);
    const { shown, ...pager } = usePaged(pending, PAGE_SIZE);
    // The server keeps no link, so copying one makes another, which ends the first.
    const copy = async ({ name, person }: Key) => {
        const created = await invite(person?.name ?? name, person?.id);
        setInvited(created);
        changed(`The earlier link of ${created.name} no longer works.`);
    };
    const withdraw = async (key: Key) => {
        await revoke(key);
        changed("Invitation withdrawn.");
    };
    return (
        <>
            {pending.length > 0 && (
                <section class="stack" aria-label="Pending invitations">
                    <h2>Pending invitations</h2>
                    <ul class="card lines">
                        {shown.map((key) => (
                            <li key={key.key_id}>
                                <div>
                                    <p>{key.person?.name ?? key.name}</p>
                                    <span class="badges">
                                        <span>
                                            Invited <Age time={key.created_at} />
                                        </span>
                                        <span class="project">works until {formatDate(key.invited_until ?? "")}</span>
                                    </span>
                                </div>
                                <button
                                    type="button"
                                    class="small"
                                    aria-disabled={action.busy}
                                    onClick={() => action.run(() => copy(key))}
                                >
                                    Copy a new link
                                </button>
                                <Menu
                                    label="Actions for this invitation"
                                    items={[
                                        {
                                            title: "Withdraw",
                                            danger: true,
                                            onSelect: () => action.run(() => withdraw(key)),
                                        },
                                    ]}
                                />
                            </li>
                        ))}
                    </ul>
                    {pending.length > PAGE_SIZE && <Pager {...pager}>{pending.length} invitations</Pager>}
                    <ErrorNotice error={action.error} />
                </section>
            )}
            {invited && <InvitationDialog invited={invited} onClose={() => setInvited(undefined)} />}
        </>
    );
}

export function ApplicationKeys({ keys, people }: { keys: Key[]; people: Person[] }) {
    const { changed } = useWorkspace();
    const [dialog, setDialog] = useState<Key | "new">();
    const services = new Set(people.filter(({ kind }) => kind === "service").map(({ id }) => id));
    const own = keys.filter((key) => !key.revoked_at && services.has(key.person?.id ?? ""));
    const { shown, ...pager } = usePaged(own, PAGE_SIZE);
    const close = () => setDialog(undefined);
    const end = async (key: Key) => {
        await revoke(key);
        close();
        changed(`Revoked ${key.name}.`);
    };
    return (
        <section class="stack" aria-label="Applications’ keys">
            <div class="row between">
                <h2>Applications’ keys</h2>
                <button type="button" onClick={() => setDialog("new")}>
                    New key
                </button>
            </div>
            {own.length ? (
                <ul class="card lines">
                    {shown.map((key) => (
                        <li key={key.key_id}>
                            <div>
                                <p>{key.name}</p>
                                <span class="badges">
                                    <span>
                                        {key.scopes.includes("graph:write") ? "Reads and writes" : "Reads only"}
                                    </span>
                                    <span class="project">
                                        {key.last_used_at ? (
                                            <>
                                                used <Age time={key.last_used_at} />
                                            </>
                                        ) : (
                                            "not used yet"
                                        )}
                                    </span>
                                    <span class="project">
                                        {key.expires_at ? `ends on ${formatDate(key.expires_at)}` : "never ends"}
                                    </span>
                                </span>
                            </div>
                            <Menu
                                label={`Actions for the key ${key.name}`}
                                items={[{ title: "Revoke", danger: true, onSelect: () => setDialog(key) }]}
                            />
                        </li>
                    ))}
                </ul>
            ) : (
                <p class="muted">An application or a CI job signs in with a key of its own. None has one now.</p>
            )}
            {own.length > PAGE_SIZE && <Pager {...pager}>{own.length} keys</Pager>}
            {dialog === "new" && <CreateApplicationKey onClose={close} />}
            {typeof dialog === "object" && (
                <FormDialog
                    title="Revoke this key?"
                    submit="Revoke"
                    danger
                    onSubmit={() => end(dialog)}
                    onClose={close}
                >
                    <p>Whatever uses “{dialog.name}” is refused within seconds. What it stored is kept.</p>
                </FormDialog>
            )}
        </section>
    );
}

function CreateApplicationKey({ onClose }: { onClose: () => void }) {
    const { changed } = useWorkspace();
    const [name, setName] = useState("");
    const [days, setDays] = useState("90");
    const [writes, setWrites] = useState(true);
    const [secret, setSecret] = useState("");
    if (secret) return <NewKey secret={secret} onClose={onClose} />;
    const create = async () => {
        const scopes = writes ? ["graph:read", "graph:write"] : ["graph:read"];
        const body = { name: name.trim(), scopes, expires_in_days: Number(days) };
        setSecret((await request<Schemas["CreatedKey"]>("POST", "api/admin/service-keys", { body })).key);
        changed(`Created a key for ${body.name}.`);
    };
    return (
        <FormDialog title="New key for an application" submit="Create key" onSubmit={create} onClose={onClose}>
            <TextField
                label="Application"
                hint="It can read all that the team shares."
                value={name}
                onChange={setName}
                required
                autofocus
            />
            <TextField
                label="Expires in days"
                hint="0 means never."
                type="number"
                value={days}
                onChange={setDays}
                required
            />
            <Checkbox value={writes} onChange={setWrites}>
                It may also store, edit and delete
            </Checkbox>
        </FormDialog>
    );
}
