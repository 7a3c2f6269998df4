import type { ComponentChildren } from "preact";
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { hasStatus, setCredential } from "../api/client.ts";
import { dropUnsaved } from "../inspector/drafts.ts";
import { useAction, useLoad } from "../ui/async.ts";
import { TextField } from "../ui/fields.tsx";
import { ErrorNotice, Spinner } from "../ui/states.tsx";
import {
    findProvider,
    finishSignIn,
    isGateway,
    noteSignedIn,
    signInUnasked,
    startSignIn,
    takeReason,
    waitForClick,
} from "./oidc.ts";
import { Session } from "./session.ts";

interface Props<T> {
    purpose: string;
    hint: string;
    /** Makes an authenticated request, and fails if the credential is of no use here. */
    identify: () => Promise<T>;
    /** Offers the gateway's sign-in, and shares any credential with the other tabs. */
    singleSignOn?: boolean;
    children: (identity: T, signOut: () => void) => ComponentChildren;
}

/** Takes an invitation out of the address, so that it stays in no history. */
function takeInvitation(): string | undefined {
    const invitation = new URLSearchParams(location.hash.slice(1)).get("invitation") ?? undefined;
    if (invitation) history.replaceState(null, "", location.pathname);
    return invitation;
}

async function accept(invitation: string): Promise<void> {
    const provider = await findProvider();
    if (!provider || !isGateway(provider)) throw new Error("This gateway takes no invitations.");
    await startSignIn(provider, invitation);
}

function Invitation({ invitation }: { invitation: string }) {
    const action = useAction();
    return (
        <>
            <p>You are invited. The invitation works once, so accept it in the browser that you normally use.</p>
            <button
                type="button"
                class="primary"
                aria-disabled={action.busy}
                onClick={() => action.run(() => accept(invitation))}
            >
                Accept the invitation
            </button>
            <ErrorNotice error={action.error} />
            {!!action.error && <SingleSignOn />}
        </>
    );
}

/** Shows its children once the gateway has accepted a credential. */
export function SignIn<T>({ purpose, hint, identify, singleSignOn, children }: Props<T>) {
    const [state, setState] = useState<{ identity?: T; error?: unknown; restoring?: boolean }>({ restoring: true });

    const [invitation, setInvitation] = useState(takeInvitation);
    const [mayLeave] = useState(!!singleSignOn && !invitation);
    useEffect(() => {
        const look = () => setInvitation((known) => takeInvitation() ?? known);
        addEventListener("hashchange", look);
        return () => removeEventListener("hashchange", look);
    }, []);
    const session = useRef<Session | undefined>(undefined);

    const signOut = useCallback((error?: Error) => {
        session.current?.forget();
        setCredential(undefined);
        setState({ error });
    }, []);

    const signIn = useCallback(
        async (next: Session) => {
            session.current?.forget();
            session.current = next;
            const end = (why: string) => {
                signOut(new Error(why));
                if (next.isGrant) void signInUnasked(why);
            };
            try {
                if (!/^[!-~]+$/.test(await next.token()))
                    throw new Error("An API key has no spaces or special characters.");
                setCredential(next);
                const identity = await identify();
                next.onRejected = () => end("Your credential has expired or was revoked. Sign in again.");
                next.keep();
                noteSignedIn();
                setState({ identity });
                if (singleSignOn) next.share(signOut);
            } catch (error) {
                setCredential(undefined);
                if (hasStatus(error, 401)) end("The credential is invalid, expired or revoked.");
                else setState({ error });
            }
        },
        [identify, signOut, singleSignOn],
    );

    useEffect(() => {
        const reason = takeReason();
        finishSignIn()
            .then(async (issued) => {
                const stored = Session.restore();
                if (issued) stored?.forget();
                const next = issued
                    ? new Session(issued)
                    : (stored ?? (singleSignOn && (await Session.ofAnotherTab())));
                if (next) await signIn(next);
                else if (!mayLeave || !(await signInUnasked())) setState({ error: reason });
            })
            .catch((error: unknown) => setState({ error }));
    }, [signIn, singleSignOn, mayLeave]);

    // Back from the provider, a browser may show this page as it left it.
    useEffect(() => {
        const show = (event: PageTransitionEvent) => {
            if (event.persisted) setState((now) => ({ ...now, restoring: false }));
        };
        addEventListener("pageshow", show);
        return () => removeEventListener("pageshow", show);
    }, []);

    const leave = () => {
        waitForClick();
        dropUnsaved();
        signOut();
        session.current?.revoke().catch((error: unknown) => setState((now) => ({ ...now, error })));
    };

    if (state.identity !== undefined && !invitation) return <>{children(state.identity, leave)}</>;
    return (
        <main class="sign-in">
            {state.restoring ? (
                <Spinner />
            ) : (
                <div class="card stack">
                    <img src="icon.svg" alt="" width={40} height={40} />
                    <div>
                        <h1>Waggle</h1>
                        <p class="muted">{purpose}</p>
                    </div>
                    <ErrorNotice error={state.error} />
                    {invitation ? (
                        <Invitation invitation={invitation} />
                    ) : (
                        <>
                            {singleSignOn && <SingleSignOn />}
                            <KeyForm
                                hint={hint}
                                signIn={(access) => {
                                    const [given] = /(?<=^|#invitation=)wgi_\S+$/.exec(access) ?? [];
                                    return given && singleSignOn ? accept(given) : signIn(new Session({ access }));
                                }}
                            />
                        </>
                    )}
                </div>
            )}
        </main>
    );
}

function KeyForm({ hint, signIn }: { hint: string; signIn: (key: string) => Promise<void> }) {
    const [key, setKey] = useState("");
    const action = useAction();
    useEffect(() => document.querySelector("input")?.focus(), []);
    return (
        <form
            class="stack"
            onSubmit={(event) => {
                event.preventDefault();
                action.run(() => signIn(key.trim().replace(/^Bearer\s+/i, "")));
            }}
        >
            <TextField label="API key" type="password" hint={hint} value={key} onChange={setKey} required />
            <ErrorNotice error={action.error} />
            <button class="primary" aria-disabled={action.busy}>
                Sign in
            </button>
        </form>
    );
}

function SingleSignOn() {
    const { data: provider, error, reload } = useLoad(findProvider);
    const action = useAction();
    if (!provider) return <ErrorNotice error={error} retry={reload} />;
    return (
        <>
            <button type="button" aria-disabled={action.busy} onClick={() => action.run(() => startSignIn(provider))}>
                Continue with {isGateway(provider) ? "Waggle sign-in" : new URL(provider.issuer).hostname}
            </button>
            {isGateway(provider) && (
                <small>On a new device, this lets you approve it from one where you are signed in.</small>
            )}
            <ErrorNotice error={action.error} />
            <hr />
        </>
    );
}
