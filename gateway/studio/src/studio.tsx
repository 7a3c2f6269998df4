// The entry point on the public listener.
import { render } from "preact";
import { useCallback, useEffect, useMemo, useState } from "preact/hooks";
import { PAGE_BUDGET, request, tool } from "./api/client.ts";
import type { Schemas } from "./api/types.ts";
import { Grants } from "./auth/Grants.tsx";
import { SignIn } from "./auth/SignIn.tsx";
import { Memories } from "./browse/Memories.tsx";
import { AgentContext } from "./context/AgentContext.tsx";
import { Conversations } from "./conversations/Conversations.tsx";
import { Explore } from "./explore/Explore.tsx";
import { loadApprovals } from "./inbox/Approvals.tsx";
import { Inbox } from "./inbox/Inbox.tsx";
import { Overview } from "./overview/Overview.tsx";
import { ClaimKey } from "./people/ClaimKey.tsx";
import { loadNames } from "./people/load.ts";
import { People } from "./people/People.tsx";
import { Project } from "./project/Project.tsx";
import { Search } from "./search/Search.tsx";
import { loadTeam } from "./team/api.ts";
import { FIRST_ADMINISTRATOR, Restored, Setup } from "./team/Setup.tsx";
import { Transfer } from "./transfer/Transfer.tsx";
import { Trash } from "./trash/Trash.tsx";
import { useLoad } from "./ui/async.ts";
import { ignoreDoubleClicks } from "./ui/double-click.ts";
import { projectName } from "./ui/format.ts";
import { navigate, pageOf, useRoute } from "./ui/route.ts";
import { Shell } from "./ui/Shell.tsx";
import { initTheme } from "./ui/theme.ts";
import { WorkspaceContext } from "./workspace.ts";

const TOAST_MS = 6000;
const PAGES = [
    { id: "project", title: "Project" },
    { id: "activity", title: "Activity" },
    { id: "search", title: "Search" },
];
const MORE_PAGES = [
    { id: "memories", title: "Memories" },
    { id: "conversations", title: "Conversations" },
    { id: "context", title: "What agents see" },
    { id: "graph", title: "Graph" },
    { id: "inbox", title: "Inbox" },
    { id: "transfer", title: "Import and export" },
    { id: "trash", title: "Trash" },
    { id: "sign-ins", title: "Sign-ins" },
];
const PEOPLE = { id: "people", title: "People" };
const OVERVIEW = { id: "overview", title: "Overview" };

async function identify() {
    const identity = await tool("memory_capabilities", {});
    if (!identity.scopes.includes("graph:read")) {
        throw new Error(
            "This credential lacks graph:read. To manage keys or the cluster, open /studio on the admin listener.",
        );
    }
    return identity;
}

const loadMe = () => request<Schemas["Me"]>("GET", "api/me");
const loadProjects = async () => (await tool("list_context_scopes", { token_budget: PAGE_BUDGET })).projects;

function Studio({ identity, signOut }: { identity: Awaited<ReturnType<typeof identify>>; signOut: () => void }) {
    const route = useRoute();
    const project = route.project ?? "";
    const authorFilter = route.person ?? "";
    const canWrite = identity.scopes.includes("graph:write");
    const [revision, setRevision] = useState(0);
    const [toast, setToast] = useState("");
    const me = useLoad(loadMe, revision).data;
    const names = useLoad(loadNames, revision).data;
    const isAdministrator = identity.scopes.includes("admin:read") && names !== null;
    const canManage = isAdministrator && identity.scopes.includes("admin:write");
    const team = useLoad(
        useCallback(async () => (canManage && names ? loadTeam() : undefined), [canManage, names]),
    ).data;
    const pages = isAdministrator ? [...PAGES, PEOPLE] : PAGES;
    const more = isAdministrator ? [...MORE_PAGES, OVERVIEW] : MORE_PAGES;
    const isFirst = me?.person?.name === FIRST_ADMINISTRATOR && team?.administrators.length === 1;
    const start = isFirst && names && (names.length > 1 ? "restored" : team.repositories === null && "setup");
    useEffect(() => {
        if (start && !route.page) navigate({ page: start });
    }, [start, route.page]);
    const page =
        [...pages, ...more, { id: "setup" }, { id: "restored" }].find(({ id }) => id === pageOf(route))?.id ??
        "project";
    const workspace = useMemo(() => {
        const changed = (message: string) => {
            setToast(message);
            setRevision((count) => count + 1);
        };
        const canApprove = canWrite && identity.scopes.includes("admin:write");
        return {
            author: identity.author,
            canWrite,
            canApprove,
            team,
            project,
            authorFilter,
            names: names ?? [],
            revision,
            changed,
        };
    }, [identity, canWrite, team, project, authorFilter, names, revision]);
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
    const recent = useLoad(loadProjects, revision);
    const projects = new Set([...(recent.data ?? []), project].filter(Boolean).sort());

    return (
        <WorkspaceContext.Provider value={workspace}>
            <Shell
                pages={pages}
                more={more.map((entry) => (entry.id === "inbox" ? { ...entry, count: waiting } : entry))}
                page={page}
                warnings={me?.warnings}
                signOut={signOut}
                controls={
                    <>
                        {!canWrite && <span class="badge">Read-only</span>}
                        {canWrite && me?.kind === "unclaimed" && <ClaimKey />}
                        <span class="muted tenant" title={`Signed in as ${me?.person?.name ?? identity.author}`}>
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
                            {me?.personal_project && (
                                <optgroup label="Only you">
                                    <option value={me.personal_project}>Personal</option>
                                </optgroup>
                            )}
                            {[...projects]
                                .filter((name) => name !== me?.personal_project)
                                .map((name) => (
                                    <option key={name} value={name}>
                                        {projectName(name)}
                                    </option>
                                ))}
                        </select>
                    </>
                }
            >
                {page === "project" && <Project recent={recent} />}
                {page === "activity" && <Conversations key={project} route={route} title="Activity" />}
                {page === "search" && <Search query={route.q ?? ""} />}
                {page === "setup" && me?.person && <Setup own={me.person} />}
                {page === "restored" && me?.person && <Restored own={me.person} />}
                {page === "graph" && <Explore route={route} />}
                {page === "memories" && (
                    <Memories key={project} selected={route.memory} total={stats.data?.total_nodes} />
                )}
                {page === "conversations" && <Conversations key={project} route={route} title="Conversations" />}
                {page === "context" && <AgentContext key={project} />}
                {page === "inbox" && <Inbox key={project} approvals={approvals} />}
                {page === "transfer" && <Transfer />}
                {page === "trash" && (
                    <Trash
                        key={project}
                        isAdministrator={identity.scopes.includes("admin:write")}
                        personalProject={me?.personal_project}
                    />
                )}
                {page === "sign-ins" && <Grants signOut={signOut} />}
                {page === "overview" && <Overview />}
                {page === "people" && <People ownId={me?.person?.id} canManage={canManage} />}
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
