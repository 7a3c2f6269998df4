// Which keys of services need a successor, and how they get one.
import { request } from "../api/client.ts";
import type { Key, Schemas } from "../api/types.ts";
import { loadKeys, loadPeople } from "./load.ts";

const DAY_MS = 86_400_000;
const NOTICE_DAYS = 14;

const endOf = (key: Key) => (key.expires_at ? Date.parse(key.expires_at) : Infinity);

export const hasEnded = (key: Key) => endOf(key) <= Date.now();

/** A successor has its key's owner and name, and ends later, or was made later if neither ends. */
export const isRenewed = (key: Key, all: Key[]) =>
    all.some(
        (other) =>
            !other.revoked_at &&
            other.person?.id === key.person?.id &&
            other.name === key.name &&
            (endOf(other) > endOf(key) || (endOf(other) === endOf(key) && other.created_at > key.created_at)),
    );

/** It ends within two weeks or has ended, and has no successor. */
export const isDue = (key: Key, all: Key[]) =>
    !key.revoked_at && endOf(key) < Date.now() + NOTICE_DAYS * DAY_MS && !isRenewed(key, all);

export async function loadDueKeys(): Promise<Key[]> {
    const keys = await loadKeys();
    const due = keys.filter((key) => isDue(key, keys));
    if (!due.length) return [];
    const services = (await loadPeople()).people.filter(({ kind, removed_at }) => kind === "service" && !removed_at);
    return due.filter((key) => services.some(({ id }) => id === key.person?.id));
}

/** How many days it was made for, but enough that its successor is not due at once. 0 means for ever. */
export const lifetimeOf = (key: Key) =>
    key.expires_at ? Math.max(2 * NOTICE_DAYS, Math.round((endOf(key) - Date.parse(key.created_at)) / DAY_MS)) : 0;

/** The old key keeps its end, so that nothing stops before the new one is in place. */
export function renew({ name, scopes, permissions, person }: Key, days: number) {
    const rules = permissions?.length ? permissions : undefined;
    const body = { name, scopes, permissions: rules, person: person?.id, expires_in_days: days };
    return request<Schemas["CreatedKey"]>("POST", "api/admin/service-keys", { body });
}
