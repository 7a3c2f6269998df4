// The tab's credential. It is in session storage, so that it survives a reload but not the tab.
import { renewTokens, revokeGrant, type Tokens } from "./oidc.ts";

const ACCESS_KEY = "waggle-credential";
const RENEWAL_KEY = "waggle-renewal";

/** A duplicated tab shares the grant, which would end if that tab fell two renewals behind. */
const tabs = new BroadcastChannel(RENEWAL_KEY);
interface Renewed {
    used: string;
    next: Tokens;
}

export class Session {
    private renewing?: Promise<boolean>;
    private isKept = false;
    onRejected: () => void = () => undefined;

    constructor(private tokens: Tokens) {}

    static restore(): Session | undefined {
        const access = sessionStorage.getItem(ACCESS_KEY);
        const renewal = JSON.parse(sessionStorage.getItem(RENEWAL_KEY) ?? "null") as Tokens["renewal"] | null;
        return access ? new Session({ access, renewal: renewal ?? undefined }).keep() : undefined;
    }

    keep(): this {
        this.isKept = true;
        sessionStorage.setItem(ACCESS_KEY, this.tokens.access);
        sessionStorage.setItem(RENEWAL_KEY, JSON.stringify(this.tokens.renewal ?? null));
        tabs.onmessage = ({ data }: MessageEvent<Renewed>) => {
            if (data.used === this.tokens.renewal?.token) this.replace(data.next);
        };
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
        if (next) tabs.postMessage({ used: renewal.token, next } satisfies Renewed);
        if (this.tokens.renewal === renewal) this.replace(next ?? { access });
        return this.tokens.access !== access;
    }

    private replace(tokens: Tokens): void {
        this.tokens = tokens;
        if (this.isKept) this.keep();
    }

    /** Removes the credential from this tab. */
    forget(): void {
        this.isKept = false;
        sessionStorage.removeItem(ACCESS_KEY);
        sessionStorage.removeItem(RENEWAL_KEY);
    }

    /** Ends the grant, if the gateway issued the token. */
    async revoke(): Promise<void> {
        if (this.tokens.access.startsWith("wga_")) await revokeGrant(this.tokens.access);
    }
}
