// The tab's credential. It is in session storage, so that it survives a reload but not the tab.
import { renewTokens, revokeGrant, type Tokens } from "./oidc.ts";

const ACCESS_KEY = "waggle-credential";
const RENEWAL_KEY = "waggle-renewal";

export class Session {
    private renewing?: Promise<boolean>;
    private listeners?: AbortController;
    onRejected: () => void = () => undefined;

    constructor(private tokens: Tokens) {}

    static restore(): Session | undefined {
        const access = sessionStorage.getItem(ACCESS_KEY);
        return access ? new Session({ access, renewal: takeRenewal() }).keep() : undefined;
    }

    /**
     * A duplicated tab gets a copy of the storage, and a second use of a refresh token ends the grant. So that token is
     * stored only between leaving the page and coming back.
     */
    keep(): this {
        sessionStorage.setItem(ACCESS_KEY, this.tokens.access);
        if (this.listeners) return this;
        this.listeners = new AbortController();
        const handOver = () => {
            if (this.tokens.renewal) sessionStorage.setItem(RENEWAL_KEY, JSON.stringify(this.tokens.renewal));
            this.release();
            addEventListener("pageshow", () => location.reload());
        };
        addEventListener("pagehide", handOver, { signal: this.listeners.signal });
        return this;
    }

    async token(): Promise<string> {
        if (this.renewing || Date.now() >= (this.tokens.renewal?.dueAt ?? Infinity))
            await this.renew(this.tokens.access);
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
        const next = await renewTokens(renewal.token);
        this.tokens = next ?? { access };
        if (this.listeners) this.keep();
        return !!next;
    }

    /** Removes the credential from this tab. */
    forget(): void {
        this.release();
        sessionStorage.removeItem(ACCESS_KEY);
    }

    /** Ends the grant, if the gateway issued the token. */
    async revoke(): Promise<void> {
        if (this.tokens.access.startsWith("wga_")) await revokeGrant(this.tokens.access);
    }

    private release(): void {
        this.listeners?.abort();
        this.listeners = undefined;
    }
}

function takeRenewal(): Tokens["renewal"] {
    const stored = sessionStorage.getItem(RENEWAL_KEY);
    sessionStorage.removeItem(RENEWAL_KEY);
    return stored ? (JSON.parse(stored) as Tokens["renewal"]) : undefined;
}
