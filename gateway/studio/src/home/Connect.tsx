// How to connect an app, and whether one has connected.
import { useEffect, useState } from "preact/hooks";
import { isApplication, loadGrants } from "../auth/grants.ts";
import { GATEWAY_URL } from "../team/api.ts";
import { useLoad } from "../ui/async.ts";
import { href, toPage } from "../ui/route.ts";
import { Copyable } from "../ui/Secret.tsx";

const POLL_MS = 3000;
/** Half an hour. */
const POLLS_MAX = 600;

const STEPS: Record<string, string[]> = {
    Claude: [
        "Open Settings, then Connectors, and choose Add custom connector. On a Team or Enterprise plan, an owner adds it first.",
        "Name it Waggle, and paste the address.",
        "Choose Connect, and then Allow.",
    ],
    ChatGPT: [
        "Open Settings, then Apps, and turn on Developer mode in the advanced settings. A workspace’s administrator may have to allow that.",
        "Create an app named Waggle, paste the address, and choose OAuth.",
        "Choose Allow, and add Waggle to a chat from the + menu.",
    ],
    "Microsoft 365 Copilot": [
        "In Copilot Studio, open your agent’s Tools, and choose Add a tool, New tool and Model Context Protocol.",
        "Paste the address, and choose OAuth 2.0 with Dynamic discovery.",
        "Create the connection, and choose Allow.",
    ],
    "Gemini Enterprise": [
        "An administrator adds the address as a custom MCP server, with a client ID from Waggle’s operator, and turns PKCE on.",
        "In a chat, choose Authorize beside Waggle, and then Allow.",
    ],
};

const hasDownloads = async () => (await fetch(`${GATEWAY_URL}/downloads/SHA256SUMS`)).ok;

export function ConnectCommands() {
    const { data, loading } = useLoad(hasDownloads);
    if (loading) return null;
    if (!data) {
        return (
            <>
                <Copyable text={`waggle connect ${GATEWAY_URL}`} />
                <p class="muted">
                    This server does not hand out the program waggle yet. Its operator can add it with{" "}
                    <code class="flag">--downloads</code>.
                </p>
            </>
        );
    }
    return (
        <>
            <Copyable text={`curl -fsS ${GATEWAY_URL}/install.sh | sh`} />
            <Copyable text={`~/.local/bin/waggle connect ${GATEWAY_URL}`} />
        </>
    );
}

/** The names of the reader's connected apps. It looks again while somebody may be connecting one. */
function useConnected(isWatching: boolean): string[] | undefined {
    const [polls, setPolls] = useState(0);
    const { data, loading } = useLoad(loadGrants, polls);
    useEffect(() => {
        if (!isWatching || loading || polls >= POLLS_MAX) return;
        const timer = setTimeout(() => setPolls(polls + 1), POLL_MS);
        return () => clearTimeout(timer);
    }, [isWatching, loading, polls]);
    return data && [...new Set(data.grants.filter(isApplication).map((grant) => grant.client_name))];
}

export function Connect() {
    const [app, setApp] = useState("Claude");
    const [isOpen, setOpen] = useState<boolean>();
    const connected = useConnected(isOpen !== false);
    // It starts open only for somebody who has no app yet, and then stays so.
    if (isOpen === undefined && connected) setOpen(!connected.length);
    if (isOpen === false && connected?.length) {
        return (
            <p class="muted">
                Allowed: {connected.join(", ")}.{" "}
                <button type="button" class="link" onClick={() => setOpen(true)}>
                    Connect an app
                </button>
            </p>
        );
    }
    return (
        <section class="card stack" aria-labelledby="connect">
            <div class="row between">
                <h2 id="connect">Connect an app</h2>
                <button
                    type="button"
                    class="link"
                    aria-expanded={isOpen !== false}
                    onClick={() => setOpen(isOpen === false)}
                >
                    {isOpen === false ? "Show the steps" : "Hide the steps"}
                </button>
            </div>
            <p role="status" class={connected?.length ? "notice good" : undefined}>
                {connected?.length
                    ? `Allowed: ${connected.join(", ")}. Ask it what it knows about your work, or tell it something to remember.`
                    : "Give your chat app this address. It can then search what your colleagues know, and remember things for you."}
            </p>
            <Copyable text={`${GATEWAY_URL}/mcp/agent`} />
            {isOpen !== false && (
                <>
                    <div class="chips" role="group" aria-label="Chat app">
                        {Object.keys(STEPS).map((name) => (
                            <button key={name} type="button" aria-pressed={name === app} onClick={() => setApp(name)}>
                                {name}
                            </button>
                        ))}
                    </div>
                    <ol class="steps" aria-label={`Steps for ${app}`}>
                        {STEPS[app]?.map((step) => (
                            <li key={step}>{step}</li>
                        ))}
                    </ol>
                    <small>
                        Do this in this browser, which knows who you are. To use your phone too,{" "}
                        <a href={href(toPage("sign-ins"))}>add a device</a>.
                    </small>
                    <details>
                        <summary>Claude Code, Codex, Cursor and other coding clients</summary>
                        <div class="stack">
                            <ConnectCommands />
                        </div>
                    </details>
                </>
            )}
        </section>
    );
}
