// A browser is one person at a time. The gateway knows the person of its cookie, and the open tabs know theirs.
import { BASE, reach } from "../api/client.ts";

export interface Person {
    /** The tenant and the person. It is no secret. */
    id: string;
    name: string;
    /** No other browser of theirs could approve a new one. */
    is_only_browser?: boolean;
}

/** Names the sign-in that tabs may use. It is stored, because a tab that the browser has frozen or unloaded hears no message. */
const CURRENT_KEY = "waggle-person";
/** The time of the last sign-out, so that a person's next sign-in has another name. */
const SIGNED_OUT_KEY = "waggle-signed-out";
/** Names the person until the gateway has confirmed their sign-out. */
const UNCONFIRMED_KEY = "waggle-unconfirmed";

/** Browsers offer them only over HTTPS and on loopback. */
const locks = isSecureContext ? navigator.locks : undefined;

export const isCurrent = (signIn?: string) => localStorage.getItem(CURRENT_KEY) === signIn;

/** Ends anybody else's sign-in in all tabs, and returns the name of this person's. */
export function beginSignIn(person: string): string {
    const signIn = `${person} ${localStorage.getItem(SIGNED_OUT_KEY) ?? ""}`;
    localStorage.setItem(CURRENT_KEY, signIn);
    return signIn;
}

export function signOutOfTabs(): void {
    localStorage.setItem(SIGNED_OUT_KEY, String(Date.now()));
    localStorage.removeItem(CURRENT_KEY);
}

/** Until the signal aborts, other tabs can see who is signed in here. A lock goes with its tab, however that ends. */
export function occupy(signal: AbortSignal, signIn: string, person: Person, onSignedOut: () => void): void {
    const released = new Promise((resolve) => signal.addEventListener("abort", resolve));
    void locks?.request(`${signIn}\n${JSON.stringify(person)}`, { mode: "shared" }, () => released);
    const look = () => {
        if (!isCurrent(signIn)) onSignedOut();
    };
    addEventListener("storage", look, { signal });
    addEventListener("pageshow", look, { signal });
    look();
}

async function personOfOpenTab(): Promise<Person | undefined> {
    for (const { name = "" } of (await locks?.query())?.held ?? []) {
        const [signIn, person] = name.split("\n");
        if (person && isCurrent(signIn)) return JSON.parse(person) as Person;
    }
    return undefined;
}

/** A gateway without its own sign-in has neither route, and no cookie. */
async function post(path: string, fields: Record<string, string> = {}): Promise<Response | undefined> {
    const response = await reach(new URL(path, BASE), {
        method: "POST",
        body: new URLSearchParams(fields),
        keepalive: true,
    });
    if (response.status === 404) return undefined;
    if (!response.ok) throw new Error(`The gateway responded with HTTP ${response.status}. Try again.`);
    return response;
}

export interface Described {
    /** The person of the cookie. */
    occupant?: Person | null;
    /** The person of the invitation. */
    invited?: Person | null;
}

export async function describeBrowser(secret = ""): Promise<Described> {
    await confirmSignOut();
    return ((await (await post("oauth/browser", { secret }))?.json()) ?? {}) as Described;
}

/** Whoever else is signed in here. */
export async function personBefore(next: Person, { occupant }: Described): Promise<Person | undefined> {
    return [occupant ?? undefined, await personOfOpenTab()].find((person) => person && person.id !== next.id);
}

/** Repeats a sign-out that did not reach the gateway, before the next person could go on with its cookie. */
export async function confirmSignOut(): Promise<void> {
    const person = localStorage.getItem(UNCONFIRMED_KEY);
    if (!person) return;
    await post("oauth/sign-out", { person });
    localStorage.removeItem(UNCONFIRMED_KEY);
}

export async function signOutOfGateway({ id }: Person): Promise<void> {
    localStorage.setItem(UNCONFIRMED_KEY, id);
    await confirmSignOut();
}
