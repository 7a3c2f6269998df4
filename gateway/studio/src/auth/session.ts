// The tab's credential. It is in session storage, so that it survives a reload but not the tab.
import { renewTokens, revokeGrant, type Tokens } from "./oidc.ts";
import { askOtherTabs, serveOtherTabs, signOutOtherTabs, wasSignedOutSince } from "./tabs.ts";

const ACCESS_KEY = "waggle-credential";
const RENEWAL_KEY = "waggle-renewal";
const SINCE_KEY = "waggle-signed-in-at";

/** Tabs share the grant, which would end if one of them used a token from two renewals ago. */
const tabs = new BroadcastChannel(RENEWAL_KEY);
/** How long a tab waits for newer tokens from the others before it renews. */
const CATCH_UP_MILLIS = 300;

/** A refresh token is the grant's name, a generation and a signature. */
function partsOf({ renewal }: Tokens): { grant: string; generation: number } | undefined {
    const [, grant, generation] = /^(.*)\.(\d+)\.[^.]*$/.exec(renewal?.token ?? "") ?? [];
    return grant ? { grant, generation: Number(generation) } : undefined;
}

const signInOf = (tokens: Tokens) => partsOf(tokens)?.grant ?? tokens.access;

export class Session {
    private renewing?: Promise<boolean>;
    private isKept = false;
    private stopServing?: () => void;
    onRejected: () => void = () => undefined;

    constructor(private tokens: Tokens) {}

    static restore(): Session | undefined {
        const access = sessionStorage.getItem(ACCESS_KEY);
        const renewal = JSON.parse(sessionStorage.getItem(RENEWAL_KEY) ?? "null") as Tokens["renewal"] | null;
        if (!access) return undefined;
        const session = new Session({ access, renewal: renewal ?? undefined });
        if (!wasSignedOutSince(Number(sessionStorage.getItem(SINCE_KEY)))) return session.keep();
        session.forget();
        return undefined;
    }

    static async ofAnotherTab(): Promise<Session | undefined> {
        const tokens = await askOtherTabs();
        return tokens && new Session(tokens).keep();
    }

    keep(): this {
        this.isKept = true;
        sessionStorage.setItem(SINCE_KEY, sessionStorage.getItem(SINCE_KEY) ?? String(Date.now()));
        sessionStorage.setItem(ACCESS_KEY, this.tokens.access);
        sessionStorage.setItem(RENEWAL_KEY, JSON.stringify(this.tokens.renewal ?? null));
        tabs.onmessage = ({ data }: MessageEvent<Tokens>) => {
            const [own, other] = [partsOf(this.tokens), partsOf(data)];
            if (!this.isKept || !own || own.grant !== other?.grant) return;
            if (other.generation > own.generation) this.replace(data);
            else if (other.generation < own.generation) tabs.postMessage(this.tokens);
        };
        return this;
    }

    /** Gives the credential to new tabs, once the gateway has accepted it. */
    share(onSignedOut: () => void): void {
        const since = Number(sessionStorage.getItem(SINCE_KEY));
        this.stopServing ??= serveOtherTabs(
            () => (wasSignedOutSince(since) ? undefined : this.tokens),
            (ended) => {
                if (signInOf(ended) === signInOf(this.tokens)) onSignedOut();
            },
        );
    }

    async token(): Promise<string> {
        const { access, renewal } = this.tokens;
        if (this.renewing || Date.now() >= (renewal?.dueAt ?? Infinity)) {
            await this.renew(access).catch((error: unknown) => {
                if (Date.now() >= (renewal?.expiresAt ?? 0)) throw error;
            });
        }
        return this.tokens.access;
    }

    /** Whether there is now a newer token than `stale`. Concurrent requests share one renewal. */
    async renew(stale: string): Promise<boolean> {
        if (stale !== this.tokens.access) return true;
        return (this.renewing ??= this.rotate().finally(() => (this.renewing = undefined)));
    }

    private async rotate(): Promise<boolean> {
        const { access, renewal } = this.tokens;
        if (!renewal) return false;
        tabs.postMessage(this.tokens);
        await new Promise((resolve) => setTimeout(resolve, CATCH_UP_MILLIS));
        if (this.tokens.renewal !== renewal) return this.isFresh() || this.rotate();
        const next = await renewTokens(renewal.token);
        if (next) tabs.postMessage(next);
        if (this.tokens.renewal === renewal) this.replace(next ?? { access });
        return this.tokens.access !== access;
    }

    private isFresh(): boolean {
        return Date.now() < (this.tokens.renewal?.dueAt ?? 0);
    }

    private replace(tokens: Tokens): void {
        this.tokens = tokens;
        if (this.isKept) this.keep();
    }

    /** Removes the credential from this tab. */
    forget(): void {
        this.isKept = false;
        this.stopServing?.();
        this.stopServing = undefined;
        sessionStorage.removeItem(ACCESS_KEY);
        sessionStorage.removeItem(RENEWAL_KEY);
        sessionStorage.removeItem(SINCE_KEY);
    }

    /** Signs the other tabs out, and ends the grant if the gateway issued the token. */
    async revoke(): Promise<void> {
        signOutOtherTabs(this.tokens);
        if (this.tokens.access.startsWith("wga_")) await revokeGrant(this.tokens.access);
    }
}
