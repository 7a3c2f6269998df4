// The entry point on the public listener.
import { render } from "preact";
import { useCallback, useEffect, useMemo, useRef, useState } from "preact/hooks";
import { request, tool } from "./api/client.ts";
import type { Schemas } from "./api/types.ts";
import { Grants } from "./auth/Grants.tsx";
import { SignIn } from "./auth/SignIn.tsx";
import { Memories } from "./browse/Memories.tsx";
import { AgentContext } from "./context/AgentContext.tsx";
import { EVERYWHERE } from "./context/load.ts";
import { Conversations } from "./conversations/Conversations.tsx";
import { Explore } from "./explore/Explore.tsx";
import { loadApprovals } from "./inbox/Approvals.tsx";
import { Inbox } from "./inbox/Inbox.tsx";
import { Overview } from "./overview/Overview.tsx";
import { ClaimKey } from "./people/ClaimKey.tsx";
import { loadNames, loadPeople } from "./people/load.ts";
import { People } from "./people/People.tsx";
import { isRepository, loadProjects } from "./project/names.ts";
import { Project } from "./project/Project.tsx";
import { ProjectPicker } from "./project/ProjectPicker.tsx";
import { Search } from "./search/Search.tsx";
import { loadTeam } from "./team/api.ts";
import { FIRST_ADMINISTRATOR, Restored, Setup } from "./team/Setup.tsx";
import { Transfer } from "./transfer/Transfer.tsx";
import { Trash } from "./trash/Trash.tsx";
import { useLoad } from "./ui/async.ts";
import { ignoreDoubleClicks } from "./ui/double-click.ts";
import { navigate, pageOf, useRoute } from "./ui/route.ts";
import { Shell } from "./ui/Shell.tsx";
import { useShortcut } from "./ui/shortcut.ts";
import { Await } from "./ui/states.tsx";
import { initTheme } from "./ui/theme.ts";
import { Toast, type Notice } from "./ui/Toast.tsx";
import { WorkspaceContext } from "./workspace.ts";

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

function Studio({ identity, signOut }: { identity: Awaited<ReturnType<typeof identify>>; signOut: () => void }) {
    const route = useRoute();
    const project = route.project ?? "";
    const authorFilter = route.person ?? "";
    const canWrite = identity.scopes.includes("graph:write");
    const [revision, setRevision] = useState(0);
    const [toast, setToast] = useState<Notice>();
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
    const people = useLoad(
        useCallback(async () => (isFirst ? (await loadPeople()).people : undefined), [isFirst]),
    ).data;
    // A service's key may be made before the first visit, so only other people mean a restore.
    const colleagues = people?.filter(
        ({ id, kind, removed_at }) => id !== me?.person?.id && kind === "person" && !removed_at,
    );
    const start = isFirst && colleagues && (colleagues.length > 0 ? "restored" : team.repositories === null && "setup");
    useEffect(() => {
        if (start && !route.page) navigate({ page: start });
    }, [start, route.page]);
    const page =
        [...pages, ...more, { id: "setup" }, { id: "restored" }].find(({ id }) => id === pageOf(route))?.id ??
        "project";
    useShortcut("/", !["search", "graph", "memories"].includes(page) && (() => navigate({ page: "search" })));
    const workspace = useMemo(() => {
        const changed = (message: string, undo?: Notice["undo"]) => {
            setToast({ message, undo });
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

    const stats = useLoad(
        useCallback(() => tool("get_stats", { project }), [project]),
        revision,
    );
    // Agents add approvals at any time, so they are loaded again on each page.
    const approvals = useLoad(loadApprovals, `${revision} ${page}`);
    const waiting = (stats.data?.open_conflicts ?? 0) + (approvals.data?.pending.length ?? 0);
    const recent = useLoad(loadProjects, revision);
    const listed = me?.repositories?.filter((name) => !name.includes("*")) ?? [];
    const projects = [...(recent.data ?? []), ...listed, me?.personal_project ?? "", EVERYWHERE];
    // The page is always that of one project: without a choice, the repository that was used last when Studio opened.
    const first = useRef("");
    first.current ||= recent.data?.find(isRepository) ?? "";
    const opened = project || first.current;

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
                        <ProjectPicker chosen={page === "project" ? opened : project} projects={projects} />
                    </>
                }
            >
                {page === "project" && <Await value={recent}>{() => <Project key={opened} project={opened} />}</Await>}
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
            <Toast notice={toast} />
        </WorkspaceContext.Provider>
    );
}

initTheme();
ignoreDoubleClicks();
render(
    <SignIn
        purpose="See and correct what your agents remember."
        hint="The key is kept until you close Studio’s last tab."
        identify={identify}
        singleSignOn
    >
        {(identity, signOut) => <Studio identity={identity} signOut={signOut} />}
    </SignIn>,
    document.body,
);
