// Messages between Studio's open tabs. The credential is never written anywhere that outlasts them.
import type { Tokens } from "./oidc.ts";
import { scriptUrl } from "../ui/script-url.ts";

/** The ID is no secret. It tells which tabs a sign-out concerns. */
export interface SharedSignIn {
    id: string;
    tokens: Tokens;
}

type Message = { wanted: true } | { offered: SharedSignIn } | { renewed: Tokens };

const RELAY = "/studio/relay.js";
const ANSWER_MILLIS = 500;
const RELAY_MILLIS = 2000;

/** Whether no other page can script this one. Browsers offer no test for the opener policy `noopener-allow-popups`. */
function isIsolated(): boolean {
    const [, chrome] = /Chrome\/(\d+)/.exec(navigator.userAgent) ?? [];
    const [, safari] = /Version\/(\d+\.\d+).* Safari/.exec(navigator.userAgent) ?? [];
    return chrome ? Number(chrome) >= 131 : Number(safari) >= 18.4;
}

/** Browsers run service workers only over HTTPS and on loopback. */
const canRelay = location.pathname === "/studio/" && "serviceWorker" in navigator && isIsolated();
const workers = canRelay ? navigator.serviceWorker : undefined;

/** Resolves to whether the relay runs. */
let relayStarted: Promise<boolean> | undefined;
/** Without the relay it carries renewals, which a duplicated tab needs. Any page of the origin can join it. */
let fallback: BroadcastChannel | undefined;

const after = (millis: number) => new Promise<undefined>((resolve) => setTimeout(resolve, millis));

async function register(): Promise<boolean> {
    if (!workers) return false;
    await workers.register(scriptUrl(RELAY), { scope: RELAY });
    return true;
}

const startRelay = () => (relayStarted ??= register().catch(() => false));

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

/** Listens until the signal aborts. */
function listen(signal: AbortSignal, onMessage: (message: Message) => void): void {
    const listener = ({ data, source }: MessageEvent<Message>) => {
        if (isRelay(source)) onMessage(data);
    };
    workers?.addEventListener("message", listener, { signal });
    workers?.startMessages();
}

export async function askOtherTabs(): Promise<SharedSignIn | undefined> {
    const asking = new AbortController();
    const offer = new Promise<SharedSignIn>((resolve) =>
        listen(asking.signal, (message) => {
            if ("offered" in message) resolve(message.offered);
        }),
    );
    const silence = post({ wanted: true }).then((tabs) => after(tabs && ANSWER_MILLIS));
    return Promise.race([offer, silence, after(RELAY_MILLIS)]).finally(() => asking.abort());
}

export function answerNewTabs(signal: AbortSignal, current: () => SharedSignIn): void {
    void startRelay();
    listen(signal, (message) => {
        if ("wanted" in message) void post({ offered: current() });
    });
}

export function announceRenewal(renewed: Tokens): void {
    if (fallback) fallback.postMessage(renewed);
    else void post({ renewed });
}

export async function hearRenewals(signal: AbortSignal, onRenewed: (tokens: Tokens) => void): Promise<void> {
    listen(signal, (message) => {
        if ("renewed" in message) onRenewed(message.renewed);
    });
    if (await startRelay()) return;
    fallback ??= new BroadcastChannel("waggle-renewal");
    fallback.addEventListener("message", ({ data }: MessageEvent<Tokens>) => onRenewed(data), { signal });
}
