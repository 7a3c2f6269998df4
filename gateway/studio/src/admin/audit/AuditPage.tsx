import { useState } from "preact/hooks";
import type { Key } from "../../api/types.ts";
import { useLoad } from "../../ui/async.ts";
import { loadKeys } from "../KeysPage.tsx";
import { SelectField, TextField } from "../../ui/fields.tsx";
import { Events, type Query } from "./Events.tsx";
import { VerifyDialog } from "./VerifyDialog.tsx";

const STATUSES = { "": "Any", ok: "OK", denied: "Denied", failed: "Failed" };

const NO_FILTERS = { type: "", actor_id: "", resource_id: "", status: "", since: "", until: "" };

type Form = typeof NO_FILTERS & { tenant_id: string };

/** The log names a key, and a person may have several. */
const choiceOf = ({ person, name, key_id }: Key) => `${person?.name ?? name} · ${key_id}`;

function actorOf(typed: string, keys: Key[]): string {
    const named = keys.filter((key) => choiceOf(key) === typed || key.person?.name === typed);
    return named.length === 1 ? (named[0]?.key_id ?? typed) : typed;
}

function queryOf(form: Form, keys: Key[] = []): Query {
    const time = (local: string, extraMs = 0) => local && new Date(Date.parse(local) + extraMs).toISOString();
    return {
        tenant_id: form.tenant_id.trim(),
        type: form.type.trim(),
        actor_id: actorOf(form.actor_id.trim(), keys),
        resource_id: form.resource_id.trim(),
        status: form.status,
        since: time(form.since),
        // The field has whole seconds, and its last one is included.
        until: time(form.until, 999),
    };
}

export function AuditPage({ tenants }: { tenants: string[] }) {
    const [form, setForm] = useState<Form>({
        ...NO_FILTERS,
        tenant_id: tenants.find((id) => id !== "system") ?? "system",
    });
    const [applied, setApplied] = useState({ query: queryOf(form), run: 0 });
    const [verifying, setVerifying] = useState(false);
    const keys = useLoad(loadKeys).data?.keys.filter((key) => key.tenant_id === form.tenant_id.trim()) ?? [];
    const nameOf = (actor: string) => keys.find(({ key_id }) => key_id === actor.replace(/^key:/, ""))?.person?.name;
    const apply = (next: Form) => {
        setForm(next);
        setApplied({ query: queryOf(next, keys), run: applied.run + 1 });
    };
    const field = (label: string, name: keyof Form) => ({
        label,
        value: form[name],
        onChange: (value: string) => setForm({ ...form, [name]: value }),
    });
    return (
        <main class="page wide">
            <div class="row between">
                <h1>Audit log of {applied.query.tenant_id}</h1>
                <button type="button" onClick={() => setVerifying(true)}>
                    Verify
                </button>
            </div>
            <form
                class="card columns audit-filters"
                aria-label="Filters"
                onSubmit={(event) => {
                    event.preventDefault();
                    apply(form);
                }}
            >
                <TextField {...field("Tenant", "tenant_id")} suggestions={tenants} required />
                <TextField {...field("Event type", "type")} placeholder="graph.node.deleted" />
                <TextField
                    {...field("Actor", "actor_id")}
                    placeholder="A name, a key ID or user:NAME"
                    suggestions={keys.map(choiceOf)}
                />
                <TextField {...field("Resource ID", "resource_id")} />
                <SelectField<string> {...field("Status", "status")} options={STATUSES} />
                <TextField {...field("From", "since")} type="datetime-local" />
                <TextField {...field("Until", "until")} type="datetime-local" />
                <div class="row end">
                    <button type="button" onClick={() => apply({ ...form, ...NO_FILTERS })}>
                        Clear
                    </button>
                    <button class="primary">Show events</button>
                </div>
            </form>
            <Events key={applied.run} query={applied.query} nameOf={nameOf} />
            {verifying && <VerifyDialog tenant={applied.query.tenant_id} onClose={() => setVerifying(false)} />}
        </main>
    );
}
