// Passes a sign-in between open tabs. The credential is never written anywhere that outlasts them.
import type { Tokens } from "./oidc.ts";

type Message = { wanted: true } | { offered: Tokens } | { ended: Tokens };

interface TrustedTypes {
    createPolicy(name: string, rules: { createScriptURL(): string }): { createScriptURL(input: string): string };
}

const RELAY = "/studio/relay.js";
const SIGNED_OUT_KEY = "waggle-signed-out-at";
const ANSWER_MILLIS = 500;
const RELAY_MILLIS = 2000;

/** Browsers run service workers only over HTTPS and on loopback. Below a path prefix, other applications share the origin. */
const workers = location.pathname === "/studio/" && "serviceWorker" in navigator ? navigator.serviceWorker : undefined;

const after = (millis: number) => new Promise<undefined>((resolve) => setTimeout(resolve, millis));

async function startRelay(): Promise<void> {
    const types = (window as { trustedTypes?: TrustedTypes }).trustedTypes;
    const script = types?.createPolicy("relay", { createScriptURL: () => RELAY }).createScriptURL("") ?? RELAY;
    await workers?.register(script, { scope: RELAY });
}

const isRelay = (worker: unknown): worker is ServiceWorker =>
    worker instanceof ServiceWorker && worker.scriptURL === location.origin + RELAY;

/** Returns how many tabs got the message. */
async function post(message: Message): Promise<number> {
    const registration = await workers?.getRegistration(RELAY).catch(() => undefined);
    const relay = registration?.active ?? registration?.waiting ?? registration?.installing;
    if (!relay || !isRelay(relay)) return 0;
    const { port1, port2 } = new MessageChannel();
    relay.postMessage(message, [port2]);
    return new Promise((resolve) => (port1.onmessage = ({ data }: MessageEvent<number>) => resolve(data)));
}

/** Returns a function that stops listening. */
function listen(onMessage: (message: Message) => void): () => void {
    const listener = ({ data, source }: MessageEvent<Message>) => {
        if (isRelay(source)) onMessage(data);
    };
    workers?.addEventListener("message", listener);
    workers?.startMessages();
    return () => workers?.removeEventListener("message", listener);
}

/** The tokens of a tab that is signed in. */
export async function askOtherTabs(): Promise<Tokens | undefined> {
    let stop: (() => void) | undefined;
    const offer = new Promise<Tokens>((resolve) => {
        stop = listen((message) => {
            if ("offered" in message) resolve(message.offered);
        });
    });
    const silence = post({ wanted: true }).then((tabs) => after(tabs && ANSWER_MILLIS));
    return Promise.race([offer, silence, after(RELAY_MILLIS)]).finally(stop);
}

/** Answers new tabs, until the returned function is called. */
export function serveOtherTabs(current: () => Tokens | undefined, onEnded: (tokens: Tokens) => void): () => void {
    // Without the relay, each tab signs in by itself.
    startRelay().catch(() => undefined);
    return listen((message) => {
        const offered = "wanted" in message && current();
        if (offered) void post({ offered });
        if ("ended" in message) onEnded(message.ended);
    });
}

export function signOutOtherTabs(tokens: Tokens): void {
    void post({ ended: tokens });
    if (workers) localStorage.setItem(SIGNED_OUT_KEY, String(Date.now()));
}

/** A tab that the browser had unloaded has heard no message. */
export const wasSignedOutSince = (time: number) => Number(localStorage.getItem(SIGNED_OUT_KEY)) > time;
