// The tab's credential. It is in session storage, so that it survives a reload but not the tab.
import { beginSignIn, isCurrent, occupy, type Person } from "./browser.ts";
import { renewTokens, revokeGrant, type Tokens } from "./oidc.ts";
import { announceRenewal, answerNewTabs, askOtherTabs, hearRenewals } from "./tabs.ts";

const ACCESS_KEY = "waggle-credential";
const RENEWAL_KEY = "waggle-renewal";
const ID_KEY = "waggle-sign-in";

/** How long a tab waits for newer tokens from the others before it renews. */
const CATCH_UP_MILLIS = 300;

/** A refresh token is the grant's name, a generation and a signature. */
function partsOf({ renewal }: Tokens): { grant: string; generation: number } | undefined {
    const [, grant, generation] = /^(.*)\.(\d+)\.[^.]*$/.exec(renewal?.token ?? "") ?? [];
    return grant ? { grant, generation: Number(generation) } : undefined;
}

export class Session {
    private renewing?: Promise<boolean>;
    private isKept = false;
    private hearing?: Promise<void>;
    private readonly listeners = new AbortController();
    onRejected: () => void = () => undefined;

    constructor(
        private tokens: Tokens,
        /** The name of its sign-in. A credential that was just entered or issued has none yet. */
        private id = "",
        private readonly mayStore = true,
    ) {}

    /** Whether the gateway's sign-in issued it, and could issue another. */
    get isGrant(): boolean {
        return this.tokens.access.startsWith("wga_");
    }

    static restore(): Session | undefined {
        const access = sessionStorage.getItem(ACCESS_KEY);
        const renewal = JSON.parse(sessionStorage.getItem(RENEWAL_KEY) ?? "null") as Tokens["renewal"] | null;
        if (!access) return undefined;
        const session = new Session(
            { access, renewal: renewal ?? undefined },
            sessionStorage.getItem(ID_KEY) ?? undefined,
        );
        if (isCurrent(session.id)) return session.keep();
        session.forget();
        return undefined;
    }

    static async ofAnotherTab(): Promise<Session | undefined> {
        const offered = await askOtherTabs();
        // A page that this tab showed before shares its session storage, and Back would return to it.
        return offered && new Session(offered.tokens, offered.id, history.length === 1).keep();
    }

    get isNew(): boolean {
        return !this.id;
    }

    begin(person: string): void {
        this.id ||= beginSignIn(person);
    }

    keep(): this {
        this.isKept = true;
        if (this.mayStore) {
            sessionStorage.setItem(ID_KEY, this.id);
            sessionStorage.setItem(ACCESS_KEY, this.tokens.access);
            sessionStorage.setItem(RENEWAL_KEY, JSON.stringify(this.tokens.renewal ?? null));
        }
        // Tabs share the grant, which would end if one of them used a token from two renewals ago.
        if (this.tokens.renewal) this.hearing ??= hearRenewals(this.listeners.signal, (other) => this.compare(other));
        return this;
    }

    private compare(tokens: Tokens): void {
        const [own, other] = [partsOf(this.tokens), partsOf(tokens)];
        if (!own || own.grant !== other?.grant) return;
        if (other.generation > own.generation) this.replace(tokens);
        else if (other.generation < own.generation) announceRenewal(this.tokens);
    }

    /** Gives the credential to new tabs, once the gateway has accepted it. */
    share(person: Person, onSignedOut: () => void): void {
        answerNewTabs(this.listeners.signal, () => ({ id: this.id, tokens: this.tokens }));
        occupy(this.listeners.signal, this.id, person, onSignedOut);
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
        await this.hearing;
        announceRenewal(this.tokens);
        await new Promise((resolve) => setTimeout(resolve, CATCH_UP_MILLIS));
        if (this.tokens.renewal !== renewal) return this.isFresh() || this.rotate();
        const next = await renewTokens(renewal.token);
        if (next) announceRenewal(next);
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
        this.listeners.abort();
        sessionStorage.removeItem(ACCESS_KEY);
        sessionStorage.removeItem(RENEWAL_KEY);
        sessionStorage.removeItem(ID_KEY);
    }

    /** Ends the grant if the gateway issued the token. */
    async revoke(): Promise<void> {
        if (this.isGrant) await revokeGrant(this.tokens.access);
    }
}
