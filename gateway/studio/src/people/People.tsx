import { useCallback, useState } from "preact/hooks";
import type { ManagedProject, Person } from "../api/types.ts";
import { Totals } from "../overview/Overview.tsx";
import { loadUsage } from "../overview/usage.ts";
import { Audience } from "../team/Audience.tsx";
import { InviteAgain, InvitePeople } from "../team/Invitations.tsx";
import { Sites } from "../team/Sites.tsx";
import { useLoad } from "../ui/async.ts";
import { Icon } from "../ui/Icon.tsx";
import { href } from "../ui/route.ts";
import { Await, ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { ChangeRole, ReadmitPerson, RemovePerson, WithdrawInvitation } from "./access.tsx";
import { loadKeys, loadPeople } from "./load.ts";
import { PeopleTable, type Change } from "./PeopleTable.tsx";
import { PersonForm } from "./PersonForm.tsx";
import { Services, showServices } from "./Services.tsx";

const searchable = ({ name, id, groups, credentials }: Person) =>
    [name, id, ...groups, ...credentials.map(({ author }) => author)].join(" ").toLowerCase();

const USAGE_DAYS = 14;
const loadRecentUsage = () => loadUsage(USAGE_DAYS);

export function People({
    ownId,
    canManage,
    managed,
}: {
    ownId?: string;
    canManage: boolean;
    managed: ManagedProject[];
}) {
    const { revision, team } = useWorkspace();
    const loaded = useLoad(loadPeople, revision);
    const keys = useLoad(
        useCallback(async () => (team ? loadKeys() : undefined), [team]),
        revision,
    );
    const usage = useLoad(loadRecentUsage);
    const [search, setSearch] = useState("");
    const [chosenGroup, setGroup] = useState("");
    const [change, setChange] = useState<Change | { kind: "add" | "new" }>();
    const groups = [...new Set(loaded.data?.people.flatMap((person) => person.groups))].sort();
    // A group ends when its last member leaves it.
    const group = groups.includes(chosenGroup) ? chosenGroup : "";
    const matches = (person: Person) =>
        (!group || person.groups.includes(group)) && searchable(person).includes(search.trim().toLowerCase());
    // Only an administrator who can list keys gets the list of services.
    const isListedApart = (person: Person) => !!team && person.kind === "service";
    const close = () => setChange(undefined);
    return (
        <main class="page wide dense">
            <div class="row between">
                <h1>People</h1>
                <div class="row">
                    {keys.data && (
                        <button type="button" class="quiet" onClick={showServices}>
                            Go to services
                        </button>
                    )}
                    <input
                        type="search"
                        aria-label="Search people"
                        placeholder="Name or group"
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
                    {team && (
                        <button type="button" class="primary" onClick={() => setChange({ kind: "new" })}>
                            Invite
                        </button>
                    )}
                    {canManage && (
                        <button
                            type="button"
                            class={team ? "quiet" : "primary"}
                            onClick={() => setChange({ kind: "add" })}
                        >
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
                            people={people.filter((person) => matches(person) && !isListedApart(person))}
                            keys={keys.data ?? []}
                            managed={managed}
                            ownId={ownId}
                            onChange={canManage ? setChange : undefined}
                        />
                    </>
                )}
            </Await>
            <ErrorNotice error={keys.error} retry={keys.reload} />
            {keys.data && loaded.data && (
                <Services
                    services={loaded.data.people.filter(isListedApart).filter(matches)}
                    isFiltered={!!(group || search.trim())}
                    keys={keys.data}
                    managed={managed}
                    onChange={canManage ? setChange : undefined}
                />
            )}
            <section class="stack" aria-label="Use of memory">
                <h2>Use of memory</h2>
                <Await value={usage}>{(found) => <Totals usage={found} />}</Await>
                <p class="muted">
                    These figures cover the last {USAGE_DAYS} days.{" "}
                    <a href={href({ page: "overview" })}>See them by person and day</a>
                </p>
            </section>
            {team && <Sites />}
            {team && <Audience team={team} />}
            {change?.kind === "new" && <InvitePeople onClose={close} />}
            {change?.kind === "invite" && <InviteAgain person={change.person} onClose={close} />}
            {change?.kind === "withdraw" && (
                <WithdrawInvitation person={change.person} keys={keys.data ?? []} onClose={close} />
            )}
            {change?.kind === "role" && <ChangeRole person={change.person} onClose={close} />}
            {change?.kind === "add" && <PersonForm knownGroups={groups} onClose={close} />}
            {change?.kind === "edit" && <PersonForm person={change.person} knownGroups={groups} onClose={close} />}
            {change?.kind === "remove" && <RemovePerson person={change.person} onClose={close} />}
            {change?.kind === "readmit" && <ReadmitPerson person={change.person} onClose={close} />}
        </main>
    );
}
