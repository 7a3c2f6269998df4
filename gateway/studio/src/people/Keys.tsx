// The keys of applications.
import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Key, ManagedProject, Person, Schemas } from "../api/types.ts";
import { distinct, entryOf } from "../project/names.ts";
import { MultipleChoice } from "../team/AccessFields.tsx";
import { changeMembers } from "../team/projects.ts";
import { Age } from "../ui/Age.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { Checkbox, TextField } from "../ui/fields.tsx";
import { formatDate } from "../ui/format.ts";
import { Menu } from "../ui/Menu.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { NewKey } from "../ui/Secret.tsx";
import { useWorkspace } from "../workspace.ts";

const PAGE_SIZE = 10;

export const revoke = (key: Pick<Key, "key_id">) =>
    request("DELETE", `api/admin/keys/${encodeURIComponent(key.key_id)}`);

/** The projects that a key's rules name. */
const confinementOf = ({ permissions }: Key) =>
    distinct((permissions ?? []).map((rule) => rule.replace(/^\w+=|\/\*$/g, "")));

export function ApplicationKeys({
    keys,
    people,
    managed,
}: {
    keys: Key[];
    people: Person[];
    managed: ManagedProject[];
}) {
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
                                        {confinementOf(key).length > 0 && ` in ${confinementOf(key).join(", ")}`}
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
            {dialog === "new" && <CreateApplicationKey managed={managed} onClose={close} />}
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

function CreateApplicationKey({ managed, onClose }: { managed: ManagedProject[]; onClose: () => void }) {
    const { changed, projects } = useWorkspace();
    const [isConfined, setConfined] = useState(false);
    const [chosen, setChosen] = useState<string[]>([]);
    const names = distinct([...managed, ...projects].map((project) => project.name)).filter(
        (project) => project !== "*",
    );
    const [name, setName] = useState("");
    const [days, setDays] = useState("90");
    const [writes, setWrites] = useState(true);
    const [secret, setSecret] = useState("");
    if (secret) return <NewKey secret={secret} onClose={onClose} />;
    const create = async () => {
        const scopes = writes ? ["graph:read", "graph:write"] : ["graph:read"];
        if (isConfined && !chosen.length) throw new Error("Choose at least one project.");
        const rights = writes ? ["write", "transcripts"] : ["transcripts"];
        const permissions = isConfined
            ? chosen.flatMap((project) => rights.map((right) => `${right}=${project}`))
            : undefined;
        const body = { name: name.trim(), scopes, permissions, expires_in_days: Number(days) };
        const created = await request<Schemas["CreatedKey"]>("POST", "api/admin/service-keys", { body });
        try {
            // A key's rules only narrow, so the service must also be a member where a project needs that.
            for (const project of isConfined ? chosen : []) {
                const { access = "open", members_of, name: entry } = entryOf(managed, project) ?? {};
                if (access === "restricted" || (access === "read_only" && writes))
                    await changeMembers({ name: members_of ?? entry, add: [created.person?.id] });
            }
        } catch (error) {
            await revoke(created);
            throw error;
        }
        setSecret(created.key);
        changed(`Created a key for ${body.name}.`);
    };
    return (
        <FormDialog title="New key for an application" submit="Create key" onSubmit={create} onClose={onClose}>
            <TextField
                label="Application"
                hint={
                    isConfined
                        ? "It becomes a member of the chosen projects that need one."
                        : "It can read all that everybody reads."
                }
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
            <Checkbox value={isConfined} onChange={setConfined}>
                Confine it to some projects
            </Checkbox>
            {isConfined && (
                <MultipleChoice
                    legend="Projects"
                    options={names.map((id) => ({ id, name: id }))}
                    chosen={chosen}
                    onChange={setChosen}
                />
            )}
        </FormDialog>
    );
}
