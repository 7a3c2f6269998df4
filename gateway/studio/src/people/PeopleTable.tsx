import type { Key, Person } from "../api/types.ts";
import { Age } from "../ui/Age.tsx";
import { count, countPeople, formatDate, formatLastUse } from "../ui/format.ts";
import { Menu } from "../ui/Menu.tsx";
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
    /** They give credentials their names. */
    keys: Key[];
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

function PersonRow({ person, keys, ownId, onChange }: Props & { person: Person }) {
    const { id, name, kind, groups, credentials, removed_at } = person;
    const { team, names } = useWorkspace();
    const hasNamesake = names.some((other) => other.name === name && other.id !== id);
    const isPromoted = team?.administrators.includes(id);
    const canInvite = team && !removed_at && kind === "person";
    return (
        <tr>
            <th scope="row">
                <a href={href(toAuthor(id))}>{name}</a>
                <span class="badges">
                    {hasNamesake && <code>{id}</code>}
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
            <td class="muted">
                {credentials.length ? <Credentials credentials={credentials} keys={keys} /> : "No credentials"}
            </td>
            <td class="muted">
                {person.last_used_at ? (
                    <>
                        Used <Age time={person.last_used_at} />
                    </>
                ) : (
                    "Not used yet"
                )}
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

function Credentials({ credentials, keys }: Pick<Person, "credentials"> & Pick<Props, "keys">) {
    const nameOf = (author: string) => {
        const key = keys.find(({ key_id }) => `key:${key_id}` === author);
        return key ? `${key.name}${key.revoked_at ? " (revoked)" : ""}` : author.replace(/^user:/, "");
    };
    return (
        <details>
            <summary>{count(credentials.length, "credential")}</summary>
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
