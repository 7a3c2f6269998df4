// A pasted list of people to invite.
import { patiently, request } from "../api/client.ts";
import { loadKeys, personPath } from "../people/load.ts";
import { keyOf } from "../project/names.ts";
import { invite, type Invited } from "./api.ts";

const INVITEES_MAX = 500;

export const INVITEES_HINT =
    "One person on each line. Groups can follow a colon, or stand in further columns of a pasted table.";

export interface Invitee {
    name: string;
    groups: string[];
}

export function inviteesOf(text: string): Invitee[] {
    const invitees = [];
    for (const line of text.split("\n")) {
        const [name = "", ...rest] = line.trim().split(/[:\t]/);
        const groups = rest.flatMap((part) => part.split(/[,;]/)).flatMap((group) => group.trim() || []);
        if (name.trim()) invitees.push({ name: name.trim(), groups: [...new Set(groups)] });
    }
    return invitees;
}

/** Refuses the whole list before anybody is invited. Colleagues tell people apart by their names. */
export function check(invitees: Invitee[], known: string[]): void {
    if (invitees.length > INVITEES_MAX) throw new Error(`Invite at most ${INVITEES_MAX} people at once.`);
    const seen = new Set<string>();
    for (const { name } of invitees) {
        if (known.some((other) => keyOf(other) === keyOf(name)))
            throw new Error(`“${name}” is listed already. Choose Invite again in their menu, or give another name.`);
        if (seen.has(keyOf(name))) throw new Error(`“${name}” is on the list twice. Give each a name of their own.`);
        seen.add(keyOf(name));
    }
}

/** Adds each link to `done` at once, so that an attempt after a failure goes on from there. */
export async function inviteAll(
    invitees: Invitee[],
    done: Invited[],
    onProgress: (done: Invited[]) => void,
): Promise<void> {
    for (const { name } of invitees) {
        if (done.some((other) => other.name === name)) continue;
        done.push(await invite(name));
        onProgress([...done]);
    }
    const grouped = invitees.filter(({ groups }) => groups.length);
    // An invitation names only its key, and the key names the new person.
    const keys = grouped.length ? await patiently(loadKeys) : [];
    for (const { name, groups } of grouped) {
        const keyId = done.find((other) => other.name === name)?.keyId;
        const person = keys.find(({ key_id }) => key_id === keyId)?.person;
        if (!person) throw new Error(`“${name}” is invited, but has no groups yet. Choose Edit in their menu.`);
        await patiently(() => request("PATCH", personPath(person.id), { body: { groups } }));
    }
}
