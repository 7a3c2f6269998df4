// Passes a sign-in between open tabs. The credential is never written anywhere that outlasts them.
import type { Tokens } from "./oidc.ts";

type Message = { wanted: true } | { offered: Tokens } | { ended: Tokens };

/** Every page of the origin can listen, and below a path prefix those can be other applications. */
const channel = location.pathname === "/studio/" ? new BroadcastChannel("waggle-sign-in") : undefined;
const SIGNED_OUT_KEY = "waggle-signed-out-at";
const ANSWER_MILLIS = 250;

const post = (message: Message) => channel?.postMessage(message);

/** Returns a function that stops listening. */
function listen(onMessage: (message: Message) => void): () => void {
    const listener = ({ data }: MessageEvent<Message>) => onMessage(data);
    channel?.addEventListener("message", listener);
    return () => channel?.removeEventListener("message", listener);
}

/** The tokens of a tab that is signed in. */
export async function askOtherTabs(): Promise<Tokens | undefined> {
    if (!channel) return undefined;
    return new Promise((resolve) => {
        const stop = listen((message) => {
            if ("offered" in message) resolve(message.offered);
        });
        post({ wanted: true });
        setTimeout(() => {
            stop();
            resolve(undefined);
        }, ANSWER_MILLIS);
    });
}

/** Answers new tabs, until the returned function is called. */
export const serveOtherTabs = (current: () => Tokens | undefined, onEnded: (tokens: Tokens) => void) =>
    listen((message) => {
        const offered = "wanted" in message && current();
        if (offered) post({ offered });
        if ("ended" in message) onEnded(message.ended);
    });

export function signOutOtherTabs(tokens: Tokens): void {
    post({ ended: tokens });
    if (channel) localStorage.setItem(SIGNED_OUT_KEY, String(Date.now()));
}

/** A tab that the browser had unloaded has heard no message. */
export const wasSignedOutSince = (time: number) => Number(localStorage.getItem(SIGNED_OUT_KEY)) > time;
