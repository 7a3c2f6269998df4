// The applications and jobs that sign in with keys of their own.
import { useLayoutEffect, useState } from "preact/hooks";
import type { Key, ManagedProject, Person } from "../api/types.ts";
import { distinct } from "../project/names.ts";
import { isMember } from "../team/projects.ts";
import { Age } from "../ui/Age.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { count, formatDate, projectName } from "../ui/format.ts";
import { Menu } from "../ui/Menu.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, toAuthor, useRoute } from "../ui/route.ts";
import { NewKey } from "../ui/Secret.tsx";
import { useWorkspace } from "../workspace.ts";
import { admit, CreateApplicationKey, needingMembers, revoke } from "./Keys.tsx";
import type { Change } from "./PeopleTable.tsx";
import { hasEnded, isDue, isRenewed, lifetimeOf, renew } from "./renewal.ts";

const PAGE_SIZE = 10;

/** The projects that a key's rules name. */
const confinementOf = ({ permissions }: Key) =>
    distinct((permissions ?? []).map((rule) => projectName(rule.replace(/^\w+=|\/\*$/g, ""))));

/** The projects of a key's rules that its service cannot use, as after its removal. */
function lacking(key: Key, managed: ManagedProject[], services: Person[]): ManagedProject[] {
    const service = services.find(({ id }) => id === key.person?.id);
    const entries = needingMembers(confinementOf(key), key.scopes.includes("graph:write"), managed);
    return entries.filter((entry) => service && !isMember(entry, service));
}

interface Props {
    services: Person[];
    keys: Key[];
    managed: ManagedProject[];
    /** Absent if the reader may not make changes. */
    onChange?: (change: Change) => void;
}

interface Asked {
    kind: "renew" | "revoke";
    key: Key;
}

export const showServices = () => document.getElementById("services")?.scrollIntoView();

export function Services({ services, keys, managed, isFiltered, onChange }: Props & { isFiltered: boolean }) {
    const isSought = useRoute().show === "services";
    useLayoutEffect(() => {
        if (isSought) showServices();
    }, [isSought]);
    const { changed } = useWorkspace();
    const [dialog, setDialog] = useState<Asked | "new">();
    const { shown, ...pager } = usePaged(services, PAGE_SIZE);
    const close = () => setDialog(undefined);
    const end = async (key: Key) => {
        await revoke(key);
        close();
        changed(`Revoked ${key.name}.`);
    };
    return (
        <section id="services" class="stack" aria-label="Services">
            <div class="row between">
                <h2>Services</h2>
                <button type="button" onClick={() => setDialog("new")}>
                    New service
                </button>
            </div>
            {services.length ? (
                <ul class="card lines">
                    {shown.map((service) => (
                        <Service key={service.id} {...{ service, keys, managed, onChange }} onAsk={setDialog} />
                    ))}
                </ul>
            ) : (
                <p class="muted">
                    {isFiltered
                        ? "No service matches."
                        : "An application or a CI job signs in with a key of its own. None has one now."}
                </p>
            )}
            {services.length > PAGE_SIZE && <Pager {...pager}>{count(services.length, "service")}</Pager>}
            {dialog === "new" && <CreateApplicationKey managed={managed} onClose={close} />}
            {dialog !== "new" && dialog?.kind === "renew" && (
                <RenewKey old={dialog.key} joins={lacking(dialog.key, managed, services)} onClose={close} />
            )}
            {dialog !== "new" && dialog?.kind === "revoke" && (
                <FormDialog
                    title="Revoke this key?"
                    submit="Revoke"
                    danger
                    onSubmit={() => end(dialog.key)}
                    onClose={close}
                >
                    <p>
                        Whatever uses “{dialog.key.name}” (<code>{dialog.key.key_id}</code>) is refused within seconds.
                        What it stored is kept.
                    </p>
                </FormDialog>
            )}
        </section>
    );
}

function Service({
    service,
    keys,
    managed,
    onChange,
    onAsk,
}: Omit<Props, "services"> & { service: Person; onAsk: (asked: Asked) => void }) {
    const all = keys.filter((key) => key.person?.id === service.id && !key.revoked_at);
    const own = all.filter((key) => !hasEnded(key) || !isRenewed(key, all));
    // Without its last key's row, a service whose key has leaked could get no other with the same limits.
    const revoked = keys.filter((key) => key.person?.id === service.id && !own.length && !service.removed_at);
    const last = revoked.toSorted((a, b) => a.created_at.localeCompare(b.created_at)).at(-1);
    const projects = managed.filter((project) => !project.members_of && isMember(project, service));
    const change = (kind: Change["kind"]) => () => onChange?.({ kind, person: service });
    return (
        <li class="service">
            <div class="stack">
                <span class="badges">
                    <a class="title" href={href(toAuthor(service.id))}>
                        <strong>{service.name}</strong>
                    </a>
                    {projects.length > 0 && (
                        <span>Member of {projects.map(({ name }) => projectName(name)).join(", ")}</span>
                    )}
                    {service.removed_at && <span class="badge bad">removed {formatDate(service.removed_at)}</span>}
                </span>
                {own.map((key) => (
                    <div key={key.key_id} class="row between" role="group" aria-label={`Key ${key.name}`}>
                        <KeyFacts
                            listed={key}
                            isDue={isDue(key, all)}
                            name={key.name === service.name ? "" : key.name}
                            lacks={lacking(key, managed, [service])}
                        />
                        <div class="row">
                            {!isRenewed(key, all) && (
                                <button type="button" class="small" onClick={() => onAsk({ kind: "renew", key })}>
                                    Renew
                                </button>
                            )}
                            <button type="button" class="small quiet" onClick={() => onAsk({ kind: "revoke", key })}>
                                Revoke
                            </button>
                        </div>
                    </div>
                ))}
                {!own.length && (
                    <div class="row between">
                        <small>It has no key.</small>
                        {last && (
                            <button type="button" class="small" onClick={() => onAsk({ kind: "renew", key: last })}>
                                New key
                            </button>
                        )}
                    </div>
                )}
            </div>
            {onChange && (
                <Menu
                    label={`Actions for ${service.name}`}
                    items={
                        service.removed_at
                            ? [{ title: "Readmit", onSelect: change("readmit") }]
                            : [
                                  { title: "Edit", onSelect: change("edit") },
                                  { title: "Remove", danger: true, onSelect: change("remove") },
                              ]
                    }
                />
            )}
        </li>
    );
}

function KeyFacts({
    listed: key,
    isDue,
    name,
    lacks,
}: {
    listed: Key;
    isDue: boolean;
    name: string;
    lacks: ManagedProject[];
}) {
    const end = key.expires_at ? `${hasEnded(key) ? "ended" : "ends"} on ${formatDate(key.expires_at)}` : "never ends";
    return (
        <span class="badges">
            {name && <span>{name}</span>}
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
                <code>{key.key_id}</code> of {formatDate(key.created_at)}
            </span>
            <span class={isDue ? "badge bad" : "project"}>{end}</span>
            {lacks.length > 0 && <span class="badge bad">not a member of {namesOf(lacks)}</span>}
        </span>
    );
}

const namesOf = (entries: ManagedProject[]) => entries.map(({ name }) => projectName(name)).join(", ");

function RenewKey({ old, joins, onClose }: { old: Key; joins: ManagedProject[]; onClose: () => void }) {
    const { changed } = useWorkspace();
    const [days, setDays] = useState(String(lifetimeOf(old)));
    const [secret, setSecret] = useState("");
    let overlap = "Both keys work until you revoke the old one.";
    if (old.expires_at) overlap = `Both keys work until ${formatDate(old.expires_at)}, when the old one ends.`;
    if (hasEnded(old) || old.revoked_at) overlap = "The old key has ended, so only the new one works.";
    if (secret) {
        return (
            <NewKey secret={secret} onClose={onClose}>
                <p>{overlap}</p>
            </NewKey>
        );
    }
    const create = async () => {
        await admit(old.person?.id, joins);
        setSecret((await renew(old, Number(days))).key);
        changed(`Renewed the key of ${old.name}.`);
    };
    return (
        <FormDialog title={`Renew the key of ${old.name}`} submit="Create key" onSubmit={create} onClose={onClose}>
            <p>The same service gets a new key with the same limits. {overlap}</p>
            {joins.length > 0 && <p>It becomes a member of {namesOf(joins)} again, which those limits name.</p>}
            <TextField
                label="Expires in days"
                hint="0 means never."
                type="number"
                value={days}
                onChange={setDays}
                required
            />
        </FormDialog>
    );
}
