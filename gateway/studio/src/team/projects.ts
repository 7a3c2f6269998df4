// Who reads each project, as an administrator sees and changes it.
import { hasStatus, request } from "../api/client.ts";
import type { ManagedProject, Person, Schemas } from "../api/types.ts";
import { keyOf } from "../project/names.ts";
import { count, countMemories } from "../ui/format.ts";
import { entriesOf, entriesToText, loadTeam, setRepositories } from "./api.ts";

export const ACCESS = { open: "Everybody", read_only: "Everybody reads, members write", restricted: "Only members" };
export type Access = keyof typeof ACCESS;

export interface Sharing {
    access: Access;
    /** IDs of people, and groups as `group:NAME`. */
    members: string[];
}

type Changed = Schemas["ChangedProject"];

export async function loadManaged(name?: string): Promise<ManagedProject[]> {
    try {
        return (await request<Schemas["ProjectList"]>("GET", "api/admin/projects", { query: { name } })).projects;
    } catch (error) {
        if (hasStatus(error, 404)) return [];
        throw error;
    }
}

export const groupId = (group: string) => `group:${keyOf(group)}`;

export const isMember = ({ members }: ManagedProject, { id, groups }: Person) =>
    members.some((member) => member.id === id || groups.map(groupId).includes(keyOf(member.id)));

export const changeMembers = (body: object) => request<Changed>("POST", "api/admin/projects/members", { body });

/** Sends only the difference from `before`, so that another administrator's change survives. */
export function share(name: string, { access, members }: Sharing, before: string[], dry_run = false): Promise<Changed> {
    const flags = { name, confirm: true, dry_run };
    if (access === "open") return request("POST", "api/admin/projects/open", { body: flags });
    const add = members.filter((id) => !before.includes(id));
    const remove = before.filter((id) => !members.includes(id));
    return changeMembers({ ...flags, add, remove, everybody_reads: access === "read_only", create: true });
}

/** What an administrator must know before a change. */
export function consequencesOf({ opened, writers_losing_access = [], sites = [] }: Changed): string[] {
    const told = [];
    if (opened) {
        told.push(
            `Everybody can then read its whole history: ${countMemories(opened.memories)} and ${count(opened.turns, "chat message")}.`,
        );
    }
    if (writers_losing_access.length) {
        told.push(
            `These people wrote here lately, and no longer can: ${writers_losing_access.map(({ name }) => name).join(", ")}.`,
        );
    }
    if (sites.length) told.push(`While it is not restricted, it is sent to ${sites.join(", ")}, where copies stay.`);
    return told;
}

/** Lists the project, if the tenant has a list, and stores its description. */
export async function describe(name: string, description: string): Promise<void> {
    const team = await loadTeam();
    if (!team) throw new Error("This gateway leaves administration to its admin listener.");
    const { repositories = [], descriptions = [] } = entriesOf(entriesToText(team));
    const others = descriptions.filter((entry) => keyOf(entry.split("=")[0] ?? "") !== keyOf(name));
    const [known] = await loadManaged(name);
    const isListed = repositories.some((entry) => keyOf(entry) === keyOf(name));
    const needsEntry = !isListed && (!known?.listed || !!description || !!team.repositories);
    await setRepositories({
        repositories: needsEntry ? [...repositories, name] : undefined,
        descriptions: description ? [...others, `${name}=${description}`] : others,
    });
}
