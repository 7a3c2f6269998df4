import { useState } from "preact/hooks";
import type { Person } from "../api/types.ts";
import { useLoad } from "../ui/async.ts";
import { Icon } from "../ui/Icon.tsx";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { ReadmitPerson, RemovePerson } from "./access.tsx";
import { loadPeople } from "./load.ts";
import { PeopleTable, type Change } from "./PeopleTable.tsx";
import { PersonForm } from "./PersonForm.tsx";

const searchable = ({ name, id, groups, credentials }: Person) =>
    [name, id, ...groups, ...credentials.map(({ author }) => author)].join(" ").toLowerCase();

export function People({ ownId, canManage }: { ownId?: string; canManage: boolean }) {
    const loaded = useLoad(loadPeople, useWorkspace().revision);
    const [search, setSearch] = useState("");
    const [chosenGroup, setGroup] = useState("");
    const [change, setChange] = useState<Change | { kind: "add" }>();
    const groups = [...new Set(loaded.data?.people.flatMap((person) => person.groups))].sort();
    // A group ends when its last member leaves it.
    const group = groups.includes(chosenGroup) ? chosenGroup : "";
    const matches = (person: Person) =>
        (!group || person.groups.includes(group)) && searchable(person).includes(search.trim().toLowerCase());
    const close = () => setChange(undefined);
    return (
        <main class="page wide dense">
            <div class="row between">
                <h1>People</h1>
                <div class="row">
                    <input
                        type="search"
                        aria-label="Search people"
                        placeholder="Name, group or ID"
                        value={search}
                        onInput={(event) => setSearch(event.currentTarget.value)}
                    />
                    <select
                        class="filter"
                        aria-label="Group"
                        value={group}
                        onChange={(event) => setGroup(event.currentTarget.value)}
                    >
                        <option value="">All groups</option>
                        {groups.map((name) => (
                            <option key={name} value={name}>
                                {name}
                            </option>
                        ))}
                    </select>
                    {canManage && (
                        <button type="button" class="primary" onClick={() => setChange({ kind: "add" })}>
                            <Icon name="plus" /> Add person
                        </button>
                    )}
                </div>
            </div>
            <Await value={loaded}>
                {({ people, truncated }) => (
                    <>
                        {truncated && <p class="notice">Not everybody was loaded, so a search may miss somebody.</p>}
                        <PeopleTable
                            key={JSON.stringify([search, group])}
                            people={people.filter(matches)}
                            ownId={ownId}
                            onChange={canManage ? setChange : undefined}
                        />
                    </>
                )}
            </Await>
            {change?.kind === "add" && <PersonForm knownGroups={groups} onClose={close} />}
            {change?.kind === "edit" && <PersonForm person={change.person} knownGroups={groups} onClose={close} />}
            {change?.kind === "remove" && <RemovePerson person={change.person} onClose={close} />}
            {change?.kind === "readmit" && <ReadmitPerson person={change.person} onClose={close} />}
        </main>
    );
}
