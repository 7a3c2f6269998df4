// The service worker that carries messages between Studio's tabs. Any page of the origin can join a BroadcastChannel, but here
// the browser tells which page sends and which receives. It keeps nothing and controls no page.

interface Client {
    id: string;
    /** The address from which the page was loaded. A script cannot change it. */
    url: string;
    frameType?: string;
    postMessage(message: unknown): void;
}

interface RelayedEvent {
    data: unknown;
    source: Client | null;
    ports: readonly MessagePort[];
    waitUntil(work: Promise<void>): void;
}

// TypeScript cannot load the types of workers beside those of pages.
declare const clients: { matchAll(options: { includeUncontrolled: true }): Promise<Client[]> };
declare const self: { addEventListener(type: "message", listener: (event: RelayedEvent) => void): void };

/** A frame or a pop-up could be scripted by the page that made it. */
const isStudio = ({ url, frameType }: Client) => frameType === "top-level" && new URL(url).pathname === "/studio/";

/** Tells the sender how many tabs got its message. */
async function relay({ data, source, ports }: RelayedEvent): Promise<void> {
    const pages = source && isStudio(source) ? await clients.matchAll({ includeUncontrolled: true }) : [];
    const others = pages.filter((page) => isStudio(page) && page.id !== source?.id);
    for (const other of others) other.postMessage(data);
    ports[0]?.postMessage(others.length);
}

self.addEventListener("message", (event) => event.waitUntil(relay(event)));

export {};
