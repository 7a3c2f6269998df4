// What a tenant's administrator changes from a laptop.
import { BASE, hasStatus, request, withinRateLimit } from "../api/client.ts";
import type { Schemas, Sites, Team } from "../api/types.ts";

export const GATEWAY_URL = BASE.href.replace(/\/$/, "");

/** Nothing if the gateway leaves administration to its admin listener. */
export async function loadTeam(): Promise<Team | undefined> {
    try {
        return await request<Team>("GET", "api/admin/team");
    } catch (error) {
        if (hasStatus(error, 404)) return undefined;
        throw error;
    }
}

export const loadPeers = async () => (await request<Sites>("GET", "api/admin/team/sites")).peers;

/** A project's name, also from the address of a clone or of a repository's page. */
export const repositoryName = (text: string) =>
    text
        .trim()
        .replace(/^[a-z+]+:\/\/([^@/]*@)?([^/:]+)(:\d+)?/i, "$2")
        .replace(/^[^@/]*@([^/:]+):/, "$1/")
        .replace(/(\.git)?\/*$/, "");

/** Reads a line of `NAME` or `NAME: what belongs there`. */
export function entryIn(line: string): { name: string; description?: string } {
    const [, given = line, description] = /^(.*?):(?:\s+(.*))?$/.exec(line.trim()) ?? [];
    return { name: repositoryName(given), description };
}

export const setAdministrator = (id: string, isOne: boolean) =>
    request<Team>(
        isOne ? "PUT" : "DELETE",
        `api/admin/team/administrators/${encodeURIComponent(id)}`,
        isOne ? { body: {} } : {},
    );

export interface Invited {
    name: string;
    keyId: string;
    link: string;
}

/** Without `person`, it adds one. */
export async function invite(name: string, person?: string): Promise<Invited> {
    const body = { name, person, expires_in_days: 0 };
    const created = await withinRateLimit(() =>
        request<Schemas["Invitation"]>("POST", "api/admin/invitations", { body }),
    );
    return { name, keyId: created.key_id, link: `${GATEWAY_URL}/studio/#invitation=${created.invitation}` };
}
