// The entry point on the public listener.
import { render } from "preact";
import { useCallback, useEffect, useMemo, useState } from "preact/hooks";
import { PAGE_BUDGET, tool } from "./api/client.ts";
import { SignIn } from "./auth/SignIn.tsx";
import { Memories } from "./browse/Memories.tsx";
import { AgentContext } from "./context/AgentContext.tsx";
import { Conversations } from "./conversations/Conversations.tsx";
import { Explore } from "./explore/Explore.tsx";
import { loadApprovals } from "./inbox/Approvals.tsx";
import { Inbox } from "./inbox/Inbox.tsx";
import { Transfer } from "./transfer/Transfer.tsx";
import { useLoad } from "./ui/async.ts";
import { ignoreDoubleClicks } from "./ui/double-click.ts";
import { navigate, pageOf, useRoute } from "./ui/route.ts";
import { Shell } from "./ui/Shell.tsx";
import { initTheme } from "./ui/theme.ts";
import { WorkspaceContext } from "./workspace.ts";

const TOAST_MS = 6000;
const PAGES = [
    { id: "memories", title: "Memories" },
    { id: "conversations", title: "Conversations" },
    { id: "context", title: "What agents see" },
    { id: "graph", title: "Graph" },
    { id: "inbox", title: "Inbox" },
    { id: "transfer", title: "Import and export" },
];

async function identify() {
    const identity = await tool("memory_capabilities", {});
    if (!identity.scopes.includes("graph:read")) {
        throw new Error(
            "This credential lacks graph:read. To manage keys or the cluster, open /studio on the admin listener.",
        );
    }
    return identity;
}

const loadProjects = async () => (await tool("list_context_scopes", { token_budget: PAGE_BUDGET })).projects;

function Studio({ identity, signOut }: { identity: Awaited<ReturnType<typeof identify>>; signOut: () => void }) {
    const route = useRoute();
    const project = route.project ?? "";
    const page = PAGES.find(({ id }) => id === pageOf(route))?.id ?? "memories";
    const canWrite = identity.scopes.includes("graph:write");
    const [revision, setRevision] = useState(0);
    const [toast, setToast] = useState("");
    const workspace = useMemo(() => {
        const changed = (message: string) => {
            setToast(message);
            setRevision((count) => count + 1);
        };
        const canApprove = canWrite && identity.scopes.includes("admin:write");
        return { author: identity.author, canWrite, canApprove, project, revision, changed };
    }, [identity, canWrite, project, revision]);
    useEffect(() => {
        const timer = setTimeout(() => setToast(""), TOAST_MS);
        return () => clearTimeout(timer);
    }, [revision]);

    const stats = useLoad(
        useCallback(() => tool("get_stats", { project }), [project]),
        revision,
    );
    // Agents add approvals at any time, so they are loaded again on each page.
    const approvals = useLoad(loadApprovals, `${revision} ${page}`);
    const waiting = (stats.data?.open_conflicts ?? 0) + (approvals.data?.pending.length ?? 0);
    const projects = new Set([...(useLoad(loadProjects, revision).data ?? []), project].filter(Boolean).sort());

    return (
        <WorkspaceContext.Provider value={workspace}>
            <Shell
                pages={PAGES.map((entry) => (entry.id === "inbox" ? { ...entry, count: waiting } : entry))}
                page={page}
                signOut={signOut}
                controls={
                    <>
                        {!canWrite && <span class="badge">Read-only</span>}
                        <span class="muted tenant" title={`Signed in as ${identity.author}`}>
                            {identity.tenant_id}
                        </span>
                        <select
                            aria-label="Project"
                            value={project}
                            onChange={(event) =>
                                navigate({ project: event.currentTarget.value, memory: "", link: "", session: "" })
                            }
                        >
                            <option value="">All projects</option>
                            {[...projects].map((name) => (
                                <option key={name} value={name}>
                                    {name}
                                </option>
                            ))}
                        </select>
                    </>
                }
            >
                {page === "graph" && <Explore route={route} />}
                {page === "memories" && (
                    <Memories key={project} selected={route.memory} total={stats.data?.total_nodes} />
                )}
                {page === "conversations" && <Conversations key={project} route={route} />}
                {page === "context" && <AgentContext key={project} />}
                {page === "inbox" && <Inbox key={project} approvals={approvals} />}
                {page === "transfer" && <Transfer />}
            </Shell>
            <div class="toast" role="status">
                {toast}
            </div>
        </WorkspaceContext.Provider>
    );
}

initTheme();
ignoreDoubleClicks();
render(
    <SignIn
        purpose="See and correct what your agents remember."
        hint="The key is kept in this tab until you close it."
        identify={identify}
        singleSignOn
    >
        {(identity, signOut) => <Studio identity={identity} signOut={signOut} />}
    </SignIn>,
    document.body,
);
