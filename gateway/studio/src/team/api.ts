// What a tenant's administrator changes from a laptop.
import { useRef } from "preact/hooks";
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

export const splitLines = (text: string) => [...new Set(text.split("\n").flatMap((line) => line.trim() || []))];

/** A project's name, also from the address of a clone or of a repository's page. */
export const repositoryName = (text: string) =>
    text
        .trim()
        .replace(/^[a-z+]+:\/\/([^@/]*@)?([^/:]+)(:\d+)?/i, "$2")
        .replace(/^[^@/]*@([^/:]+):/, "$1/")
        .replace(/(\.git)?\/*$/, "");

interface RepositoryChange {
    repositories?: string[];
    descriptions?: string[];
    dry_run?: boolean;
}

/** Reads lines of `NAME` or `NAME: what belongs there`. */
export function entriesOf(text: string): RepositoryChange {
    const repositories: string[] = [];
    const descriptions: string[] = [];
    for (const line of splitLines(text)) {
        const [, given = line, sentence] = /^(.*?):(?:\s+(.*))?$/.exec(line) ?? [];
        const name = repositoryName(given);
        repositories.push(name);
        if (sentence) descriptions.push(`${name}=${sentence}`);
    }
    return { repositories, descriptions };
}

/** Saves the list. The first attempt fails with the names of the active projects that it would stop sharing. */
export function useSaveRepositories(): (change: RepositoryChange) => Promise<void> {
    const named = useRef("");
    return async (change) => {
        const names = (await setRepositories({ ...change, dry_run: true })).no_longer_shared?.join(", ");
        if (names && names !== named.current) {
            named.current = names;
            throw new Error(`New work in these active projects would be personal: ${names}. Add them, or save again.`);
        }
        await setRepositories(change);
    };
}

export const setRepositories = (body: RepositoryChange) =>
    request<Team>("PUT", "api/admin/team/repositories", { body });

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
