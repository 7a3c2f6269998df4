import type { Person } from "../api/types.ts";
import { count, countPeople, formatDate, formatLastUse } from "../ui/format.ts";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, toAuthor } from "../ui/route.ts";
import { Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";
import { useWorkspace } from "../workspace.ts";

const PAGE_SIZE = 50;

export interface Change {
    kind: "edit" | "remove" | "readmit" | "invite" | "role";
    person: Person;
}

interface Props {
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
                columns={["Name", "Groups", "Credentials", "Last used", ...(props.onChange ? ["Actions"] : [])]}
            >
                {shown.map((person) => (
                    <PersonRow key={person.id} person={person} {...props} />
                ))}
            </Table>
        </div>
    );
}

function PersonRow({ person, ownId, onChange }: Props & { person: Person }) {
    const { id, name, kind, groups, credentials, removed_at } = person;
    const { team } = useWorkspace();
    const isPromoted = team?.administrators.includes(id);
    const canInvite = team && !removed_at && kind === "person";
    return (
        <tr>
            <th scope="row">
                <a href={href(toAuthor(id))}>{name}</a>
                <span class="badges">
                    <code>{id}</code>
                    {id === ownId && <span class="badge good">you</span>}
                    {isPromoted && <span class="badge">administrator</span>}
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
            <td class="muted">{credentials.length ? <Credentials credentials={credentials} /> : "No credentials"}</td>
            <td class="muted">{formatLastUse(person.last_used_at)}</td>
            {onChange && (
                <td>
                    <div class="row">
                        {!removed_at && (
                            <button
                                type="button"
                                aria-label={`Edit ${name}`}
                                onClick={() => onChange({ kind: "edit", person })}
                            >
                                Edit
                            </button>
                        )}
                        {canInvite && (
                            <button
                                type="button"
                                aria-label={`Invite again: ${name}`}
                                onClick={() => onChange({ kind: "invite", person })}
                            >
                                Invite again
                            </button>
                        )}
                        {canInvite && id !== ownId && (
                            <button
                                type="button"
                                aria-label={`${isPromoted ? "Demote" : "Promote"} ${name}`}
                                onClick={() => onChange({ kind: "role", person })}
                            >
                                {isPromoted ? "Demote" : "Promote"}
                            </button>
                        )}
                        {!removed_at && id !== ownId && (
                            <button
                                type="button"
                                class="danger"
                                aria-label={`Remove ${name}`}
                                onClick={() => onChange({ kind: "remove", person })}
                            >
                                Remove
                            </button>
                        )}
                        {removed_at && (
                            <button
                                type="button"
                                aria-label={`Readmit ${name}`}
                                onClick={() => onChange({ kind: "readmit", person })}
                            >
                                Readmit
                            </button>
                        )}
                    </div>
                </td>
            )}
        </tr>
    );
}

function Credentials({ credentials }: Pick<Person, "credentials">) {
    return (
        <details>
            <summary>{count(credentials.length, "credential")}</summary>
            <ul>
                {credentials.map(({ author, last_used_at }) => (
                    <li key={author}>
                        <code>{author}</code>
                        <small>{formatLastUse(last_used_at)}</small>
                    </li>
                ))}
            </ul>
        </details>
    );
}
