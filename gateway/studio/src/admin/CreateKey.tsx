import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Key, Schemas } from "../api/types.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { Checkbox, TextField } from "../ui/fields.tsx";
import { keyOf } from "../ui/format.ts";
import { NewKey } from "../ui/Secret.tsx";

const SCOPES = {
    "graph:read": "search, history and export",
    "graph:write": "store, edit, delete and import",
    "admin:read": "list keys, people, audit events and status",
    "admin:write": "manage keys and people, approve writes and clear projects",
};

interface Props {
    tenants: string[];
    keys: Key[];
    onCreated: () => void;
    onClose: () => void;
}

export function CreateKey({ tenants, keys, onCreated, onClose }: Props) {
    const [name, setName] = useState("");
    const [tenant, setTenant] = useState(tenants.find((id) => id !== "system") ?? "");
    const [days, setDays] = useState("90");
    const [scopes, setScopes] = useState(["graph:read", "graph:write"]);
    const [rules, setRules] = useState("");
    const [service, setService] = useState(false);
    const [secret, setSecret] = useState("");
    if (secret) return <NewKey secret={secret} onClose={onClose} />;
    const isNamesake = (key: Key) =>
        key.tenant_id === tenant.trim() && !key.revoked_at && keyOf(key.person?.name ?? "") === keyOf(name);
    const owner = keys.find(isNamesake)?.person;

    const create = async () => {
        if (!scopes.length) throw new Error("Choose at least one scope.");
        const permissions = rules.match(/[^\s,]+/g) ?? undefined;
        const body = {
            name,
            ...(owner ? { person: owner.id } : { service }),
            tenant_id: tenant.trim(),
            scopes,
            permissions,
            expires_in_days: Number(days),
        };
        setSecret((await request<Schemas["CreatedKey"]>("POST", "api/admin/keys", { body })).key);
        onCreated();
    };
    return (
        <FormDialog title="New key" submit="Create key" onSubmit={create} onClose={onClose}>
            <TextField
                label="Name"
                hint={
                    owner
                        ? `It becomes a further key of ${owner.name}, and reads their personal memory.`
                        : "Whom the key is for. A person or service of this name is created with it."
                }
                value={name}
                onChange={setName}
                required
                autofocus
            />
            <Checkbox value={service} onChange={setService}>
                This is a service, such as an application or a CI job
            </Checkbox>
            <div class="columns">
                <TextField label="Tenant" value={tenant} onChange={setTenant} required />
                <TextField
                    label="Expires in days"
                    hint="0 means never."
                    type="number"
                    value={days}
                    onChange={setDays}
                    required
                />
            </div>
            <fieldset>
                <legend>Scopes</legend>
                {Object.entries(SCOPES).map(([scope, meaning]) => (
                    <Checkbox
                        key={scope}
                        value={scopes.includes(scope)}
                        onChange={(on) =>
                            setScopes(on ? [...scopes, scope] : scopes.filter((other) => other !== scope))
                        }
                    >
                        <code>{scope}</code> <span class="muted">{meaning}</span>
                    </Checkbox>
                ))}
            </fieldset>
            <TextField
                label="Namespace permissions"
                hint="Optional. Rules such as read=team/*, write=team/pay or transcripts=team/pay. Without any, the key can use the same namespaces as yours."
                value={rules}
                onChange={setRules}
            />
        </FormDialog>
    );
}
