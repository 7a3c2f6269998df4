// Who reads each project, as an administrator sees and changes it.
import { hasStatus, request } from "../api/client.ts";
import type { ManagedProject, Person, Schemas } from "../api/types.ts";
import { keyOf } from "../project/names.ts";
import { capitalize, count, countMemories } from "../ui/format.ts";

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

export type ProjectChange = { action: string; name: string } & Record<string, unknown>;

/** Makes all changes or none. A dry run comes first, and its consequences are what the administrator confirms. */
export const editProjects = (changes: ProjectChange[], dry_run = false) =>
    request<Schemas["EditedProjects"]>("POST", "api/admin/projects", {
        body: { changes, create: true, confirm: true, dry_run },
    });

/** Has only the difference from `before`, so that another administrator's change survives. A new project has no `before`. */
export function toChange(name: string, { access, members }: Sharing, before?: string[]): ProjectChange {
    if (access === "open") return { action: "open", name };
    const everybody_reads = access === "read_only";
    if (!before) return { action: "members", name, members, everybody_reads };
    const add = members.filter((id) => !before.includes(id));
    const remove = before.filter((id) => !members.includes(id));
    return { action: "members", name, add, remove, everybody_reads };
}

export const share = (name: string, sharing: Sharing, before: string[]) =>
    editProjects([toChange(name, sharing, before)]);

/** What an administrator must know before a change. */
export function consequencesOf(edited: Schemas["EditedProjects"]): string[] {
    const { changes, joined = [], reached = [], missed = [], sites = [], warnings = [] } = edited;
    const told = joined.map((name) => `“${name}” is in use, so the two projects become one.`);
    for (const { opened, writers_losing_access = [] } of changes) {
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
    }
    if (reached.length) told.push(`These projects below it change too: ${reached.join(", ")}.`);
    if (missed.length) told.push(`Not all of this applies to ${missed.join(", ")}.`);
    if (sites.length) told.push(`While it is not restricted, it is sent to ${sites.join(", ")}, where copies stay.`);
    return [...told, ...warnings.map((warning) => `${capitalize(warning)}.`)];
}
