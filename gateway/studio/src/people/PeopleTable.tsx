import type { Key, ManagedProject, Person } from "../api/types.ts";
import { partsOf } from "../project/names.ts";
import { Lock } from "../project/ProjectLinks.tsx";
import { isMember } from "../team/projects.ts";
import { Age } from "../ui/Age.tsx";
import { countPeople, formatDate, formatLastUse } from "../ui/format.ts";
import { Menu } from "../ui/Menu.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, toAuthor } from "../ui/route.ts";
import { Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";

const PAGE_SIZE = 50;

export interface Change {
    kind: "edit" | "remove" | "readmit" | "invite" | "withdraw" | "role";
    person: Person;
}

interface Props {
    /** They give credentials their names, and say who has not taken their invitation. */
    keys: Key[];
    managed: ManagedProject[];
    ownId?: string;
    /** Absent if the reader may not make changes. */
    onChange?: (change: Change) => void;
}

export function PeopleTable({ people, ...props }: Props & { people: Person[] }) {
    const { shown, ...pager } = usePaged(people, PAGE_SIZE);
    if (!people.length) return <Empty title="Nobody matches" />;
    return (
        <div class="stack people">
            <Pager {...pager}>{countPeople(people.length)}</Pager>
            <Table
                label="People"
                columns={["Name", "Groups", "Member of", "Last used", ...(props.onChange ? ["Actions"] : [])]}
            >
                {shown.map((person) => (
                    <PersonRow key={person.id} person={person} {...props} />
                ))}
            </Table>
        </div>
    );
}

function PersonRow({ person, keys, managed, ownId, onChange }: Props & { person: Person }) {
    const { id, name, kind, groups, removed_at } = person;
    const { team, names } = useWorkspace();
    const hasNamesake = names.some((other) => other.name === name && other.id !== id);
    const isPromoted = team?.administrators.includes(id);
    const invitedUntil = keys.find((key) => key.person?.id === id && key.invited_until)?.invited_until;
    const projects = managed.filter((project) => !removed_at && !project.members_of && isMember(project, person));
    const canInvite = team && !removed_at && kind === "person";
    return (
        <tr>
            <th scope="row">
                <a href={href(toAuthor(id))}>{name}</a>
                <span class="badges">
                    {hasNamesake && <code>{id}</code>}
                    {id === ownId && <span class="badge good">you</span>}
                    {isPromoted && <span class="badge">administrator</span>}
                    {invitedUntil && <span class="badge accent">invited until {formatDate(invitedUntil)}</span>}
                    {kind !== "person" && <span class="badge">{kind}</span>}
                    {removed_at && <span class="badge bad">removed {formatDate(removed_at)}</span>}
                </span>
            </th>
            <td>
                <span class="badges">
                    {groups.map((group) => (
                        <span key={group} class="badge">
                            {group}
                        </span>
                    ))}
                </span>
            </td>
            <td>
                <span class="badges">
                    {projects.map((project) => (
                        <span key={project.name} class="badge" title={project.name}>
                            {partsOf(project.name.replace(/\/\*$/, "")).name}{" "}
                            {project.access === "restricted" && <Lock />}
                        </span>
                    ))}
                </span>
            </td>
            <td class="muted">
                <Credentials person={person} keys={keys} />
            </td>
            {onChange && (
                <td>
                    <div class="row end">
                        {!removed_at && id !== ownId && (
                            <button
                                type="button"
                                class="small quiet on-hover"
                                aria-label={`Remove ${name}`}
                                onClick={() => onChange({ kind: "remove", person })}
                            >
                                Remove
                            </button>
                        )}
                        {removed_at && (
                            <button
                                type="button"
                                class="small"
                                aria-label={`Readmit ${name}`}
                                onClick={() => onChange({ kind: "readmit", person })}
                            >
                                Readmit
                            </button>
                        )}
                        <Menu
                            label={`Actions for ${name}`}
                            items={[
                                !removed_at && { title: "Edit", onSelect: () => onChange({ kind: "edit", person }) },
                                canInvite && {
                                    title: "Invite again",
                                    onSelect: () => onChange({ kind: "invite", person }),
                                },
                                invitedUntil && {
                                    title: "Withdraw invitation",
                                    onSelect: () => onChange({ kind: "withdraw", person }),
                                },
                                canInvite &&
                                    id !== ownId && {
                                        title: isPromoted ? "Demote" : "Promote",
                                        onSelect: () => onChange({ kind: "role", person }),
                                    },
                            ]}
                        />
                    </div>
                </td>
            )}
        </tr>
    );
}

function Credentials({ person: { credentials, last_used_at: used }, keys }: { person: Person; keys: Key[] }) {
    if (!credentials.length) return <>No credentials</>;
    const nameOf = (author: string) => {
        const key = keys.find(({ key_id }) => `key:${key_id}` === author);
        return key ? `${key.name}${key.revoked_at ? " (revoked)" : ""}` : author.replace(/^user:/, "");
    };
    return (
        <details>
            <summary>{used ? <Age time={used} /> : "Not used yet"}</summary>
            <ul>
                {credentials.map(({ author, last_used_at }) => (
                    <li key={author}>
                        <span title={author}>{nameOf(author)}</span>
                        <small>{formatLastUse(last_used_at)}</small>
                    </li>
                ))}
            </ul>
        </details>
    );
}
