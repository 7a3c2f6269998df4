// The key of a new service.
import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Key, ManagedProject, Schemas } from "../api/types.ts";
import { distinct, entryOf } from "../project/names.ts";
import { MultipleChoice } from "../team/AccessFields.tsx";
import { changeMembers } from "../team/projects.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { Checkbox, TextField } from "../ui/fields.tsx";
import { projectName } from "../ui/format.ts";
import { NewKey } from "../ui/Secret.tsx";
import { useWorkspace } from "../workspace.ts";

export const revoke = (key: Pick<Key, "key_id">) =>
    request("DELETE", `api/admin/keys/${encodeURIComponent(key.key_id)}`);

/** A key's rules only narrow, so its service must also be a member where a project needs that. These are the entries to join. */
export function needingMembers(projects: string[], writes: boolean, managed: ManagedProject[]): ManagedProject[] {
    const entries = projects.flatMap((project) => entryOf(managed, project) ?? []);
    return entries.filter(({ access }) => access === "restricted" || (access === "read_only" && writes));
}

export async function admit(service: string | undefined, entries: ManagedProject[]): Promise<void> {
    for (const { name, members_of } of entries) await changeMembers({ name: members_of ?? name, add: [service] });
}

export function CreateApplicationKey({ managed, onClose }: { managed: ManagedProject[]; onClose: () => void }) {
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
        const body = { name: name.trim(), scopes, permissions, expires_in_days: Number(days), require_new_name: true };
        const created = await request<Schemas["CreatedKey"]>("POST", "api/admin/service-keys", { body });
        try {
            await admit(created.person?.id, needingMembers(isConfined ? chosen : [], writes, managed));
        } catch (error) {
            await revoke(created);
            throw error;
        }
        setSecret(created.key);
        changed(`Created a key for ${body.name}.`);
    };
    return (
        <FormDialog title="New service" submit="Create key" onSubmit={create} onClose={onClose}>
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
                    options={names.map((id) => ({ id, name: projectName(id) }))}
                    chosen={chosen}
                    onChange={setChosen}
                />
            )}
        </FormDialog>
    );
}
