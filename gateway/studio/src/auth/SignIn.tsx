import type { ComponentChildren } from "preact";
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { hasStatus, setCredential } from "../api/client.ts";
import { dropUnsaved } from "../inspector/drafts.ts";
import { useAction, useLoad } from "../ui/async.ts";
import { TextField } from "../ui/fields.tsx";
import { ErrorNotice, Spinner } from "../ui/states.tsx";
import {
    confirmSignOut,
    describeBrowser,
    personBefore,
    signOutOfGateway,
    signOutOfTabs,
    type Described,
    type Person,
} from "./browser.ts";
import {
    acceptInvitation,
    findProvider,
    finishSignIn,
    isGateway,
    noteSignedIn,
    signInUnasked,
    startSignIn,
    takeReason,
    waitForClick,
} from "./oidc.ts";
import { AskToSignOut, AskToSwitch, type Switch } from "./questions.tsx";
import { Session } from "./session.ts";

interface Props<T> {
    purpose: string;
    hint: string;
    /** Makes an authenticated request, and fails if the credential is of no use here. */
    identify: () => Promise<T>;
    /** With it, the page offers the gateway's sign-in, shares any credential with the other tabs, and is one person at a time. */
    personOf?: (identity: T) => Person;
    children: (identity: T, signOut: () => void) => ComponentChildren;
}

/** Takes an invitation out of the address, so that it stays in no history. */
function takeInvitation(): string | undefined {
    const invitation = new URLSearchParams(location.hash.slice(1)).get("invitation") ?? undefined;
    if (invitation) history.replaceState(null, "", location.pathname);
    return invitation;
}

function Invitation({ accept }: { accept: () => Promise<void> }) {
    const action = useAction();
    return (
        <>
            <p>You are invited. The invitation works once, so accept it in the browser that you normally use.</p>
            <button type="button" class="primary" aria-disabled={action.busy} onClick={() => action.run(accept)}>
                Accept the invitation
            </button>
            <ErrorNotice error={action.error} />
            {!!action.error && <SingleSignOn />}
        </>
    );
}

/** Shows its children once the gateway has accepted a credential. */
export function SignIn<T>({ purpose, hint, identify, personOf, children }: Props<T>) {
    const singleSignOn = !!personOf;
    const [question, setQuestion] = useState<Switch>();
    const [isLeaving, setLeaving] = useState(false);
    /** Whether the gateway knows this browser by a cookie. */
    const hasCookie = useRef(false);
    const [state, setState] = useState<{ identity?: T; error?: unknown; restoring?: boolean }>({ restoring: true });

    const [invitation, setInvitation] = useState(takeInvitation);
    const [mayLeave] = useState(singleSignOn && !invitation);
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
            const drop = () => {
                signOut();
                // The tab that signed out could end only its own grant.
                next.revoke().catch(() => undefined);
            };
            try {
                if (!/^[!-~]+$/.test(await next.token()))
                    throw new Error("An API key has no spaces or special characters.");
                setCredential(next);
                const identity = await identify();
                const person = personOf?.(identity);
                // A reload must work while the gateway cannot tell, because it signs nobody new in.
                const unknown = (error: unknown) => {
                    if (next.isNew) throw error;
                    return {};
                };
                const described: Described = person ? await describeBrowser().catch(unknown) : {};
                const enter = () => {
                    next.onRejected = () => end("Your credential has expired or was revoked. Sign in again.");
                    next.begin(person?.id ?? "");
                    next.keep();
                    noteSignedIn();
                    setState({ identity });
                    if (person) next.share(person, drop);
                };
                const earlier = person && (await personBefore(person, described));
                hasCookie.current = !!person && described.occupant?.id === person.id;
                if (!earlier) enter();
                // Somebody else has signed in on one of the gateway's own pages meanwhile.
                else if (!next.isNew) drop();
                else {
                    const go = async () => {
                        await signOutOfGateway(earlier);
                        // A provider still knows the earlier person, so the next visit must not open by itself.
                        if (!next.isGrant) waitForClick();
                        signOutOfTabs();
                        setQuestion(undefined);
                        enter();
                    };
                    const stay = () => void next.revoke().finally(() => location.reload());
                    setState({});
                    setQuestion({ earlier, next: person, go, stay });
                }
            } catch (error) {
                setCredential(undefined);
                if (hasStatus(error, 401)) end("The credential is invalid, expired or revoked.");
                else setState({ error });
            }
        },
        [identify, signOut, personOf],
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

    const own = state.identity === undefined ? undefined : personOf?.(state.identity);
    const ownId = own?.id;
    // On the gateway's own pages, somebody may have signed in while this tab was in the background.
    useEffect(() => {
        const follow = ({ occupant }: Described) => {
            hasCookie.current = !!occupant;
            if (!ownId || !occupant || occupant.id === ownId) return;
            signOutOfTabs();
            signOut();
            session.current?.revoke().catch(() => undefined);
        };
        const look = () => {
            if (ownId) describeBrowser().then(follow, () => undefined);
            else confirmSignOut().catch(() => undefined);
        };
        const listening = new AbortController();
        for (const type of ["focus", "online"]) addEventListener(type, look, { signal: listening.signal });
        if (!ownId) look();
        return () => listening.abort();
    }, [ownId, signOut]);

    const leave = () => {
        setLeaving(false);
        waitForClick();
        dropUnsaved();
        signOutOfTabs();
        signOut();
        Promise.all([own && signOutOfGateway(own), session.current?.revoke()]).catch(() => {
            const error = new Error(
                "You are signed out here, but the gateway did not confirm it. Keep this page open until you are online.",
            );
            setState((now) => ({ ...now, error }));
        });
    };
    const askAndLeave = () => {
        const decide = ({ occupant }: Described) =>
            occupant?.id === ownId && occupant?.is_only_browser ? setLeaving(true) : leave();
        // Without the gateway's answer, this may be the only browser.
        if (hasCookie.current) describeBrowser().then(decide, () => setLeaving(true));
        else leave();
    };
    const accept = async (given: string) => {
        const described = await describeBrowser(given);
        const next = described.invited;
        const earlier = next && (await personBefore(next, described));
        if (!earlier) return acceptInvitation(given, false);
        // The invitation has left the address, so the page opens as it would have without.
        setQuestion({ earlier, next, go: () => acceptInvitation(given, true), stay: () => location.reload() });
    };

    if (state.identity !== undefined && !invitation) {
        return (
            <>
                {children(state.identity, askAndLeave)}
                {isLeaving && <AskToSignOut leave={leave} onClose={() => setLeaving(false)} />}
            </>
        );
    }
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
                    {question && <AskToSwitch {...question} />}
                    {!question && invitation && <Invitation accept={() => accept(invitation)} />}
                    {!question && !invitation && (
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
