// The entry point on the public listener.
import { render } from "preact";
import { useCallback, useEffect, useMemo, useState } from "preact/hooks";
import { request, tool } from "./api/client.ts";
import type { Schemas } from "./api/types.ts";
import { SignIn } from "./auth/SignIn.tsx";
import { SignIns } from "./auth/SignIns.tsx";
import { EVERYWHERE } from "./context/load.ts";
import { Activity } from "./conversations/Activity.tsx";
import { Explore } from "./explore/Explore.tsx";
import { Home } from "./home/Home.tsx";
import { loadApprovals } from "./inbox/Approvals.tsx";
import { Inbox } from "./inbox/Inbox.tsx";
import { ResumeEdit } from "./inspector/ResumeEdit.tsx";
import { Overview } from "./overview/Overview.tsx";
import { ClaimKey } from "./people/ClaimKey.tsx";
import { loadNames, loadPeople } from "./people/load.ts";
import { People } from "./people/People.tsx";
import { distinct, isSame, loadOwnProjects, loadProjects } from "./project/names.ts";
import { Project, PROJECT_PAGES } from "./project/Project.tsx";
import { ProjectLinks } from "./project/ProjectLinks.tsx";
import { ProjectPicker } from "./project/ProjectPicker.tsx";
import { Search } from "./search/Search.tsx";
import { loadTeam } from "./team/api.ts";
import { loadManaged } from "./team/projects.ts";
import { FIRST_ADMINISTRATOR, Restored, Setup } from "./team/Setup.tsx";
import { Transfer } from "./transfer/Transfer.tsx";
import { Trash } from "./trash/Trash.tsx";
import { useLoad } from "./ui/async.ts";
import { ignoreDoubleClicks } from "./ui/double-click.ts";
import { navigate, pageOf, useRoute, type Route } from "./ui/route.ts";
import { Shell } from "./ui/Shell.tsx";
import { useShortcut } from "./ui/shortcut.ts";
import { initTheme } from "./ui/theme.ts";
import { Toast, type Notice } from "./ui/Toast.tsx";
import { setShownNames } from "./ui/format.ts";
import { WorkspaceContext } from "./workspace.ts";
import { forgetAuthors } from "./ui/Author.tsx";

const PAGES = [
    { id: "home", title: "Home" },
    { id: "search", title: "Search" },
    { id: "activity", title: "Activity" },
    { id: "inbox", title: "Inbox" },
];
const ADMINISTRATORS_PAGES = [
    { id: "people", title: "People" },
    { id: "overview", title: "Overview" },
];
const MORE_PAGES = [
    { id: "graph", title: "Graph" },
    { id: "transfer", title: "Import and export" },
    { id: "trash", title: "Trash" },
    { id: "sign-ins", title: "Sign-ins" },
];
/** These can be narrowed to one project. */
const SCOPED_PAGES = ["search", "activity", "inbox", "graph", "transfer", "trash"];

/** Home is about all projects. So is a read of `EVERYWHERE`, which only a project's view narrows. */
function projectOf(route: Route): string {
    const page = pageOf(route);
    const coversAll = page === "home" || (route.project === EVERYWHERE && SCOPED_PAGES.includes(page));
    return coversAll ? "" : (route.project ?? "");
}

async function identify() {
    const identity = await tool("memory_capabilities", {});
    if (!identity.scopes.includes("graph:read")) {
        throw new Error(
            "This credential lacks graph:read. To manage keys or the cluster, open /studio on the admin listener.",
        );
    }
    return { ...identity, person: (await loadMe()).person };
}

type Identity = Awaited<ReturnType<typeof identify>>;

const personOf = ({ tenant_id, author, person }: Identity) => ({
    id: `${tenant_id}/${person?.id ?? author}`,
    name: person?.name ?? author,
});

const loadMe = () => request<Schemas["Me"]>("GET", "api/me");
const loadStats = () => tool("get_stats", {});

function Studio({ identity, signOut }: { identity: Identity; signOut: () => void }) {
    const route = useRoute();
    const project = projectOf(route);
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
    const pages = isAdministrator ? [...PAGES, ...ADMINISTRATORS_PAGES] : PAGES;
    const isFirst = me?.person?.name === FIRST_ADMINISTRATOR && team?.administrators.length === 1;
    const people = useLoad(
        useCallback(async () => (isFirst ? (await loadPeople()).people : undefined), [isFirst]),
    ).data;
    // A service's key may be made before the first visit, and colleagues after it. Only earlier people mean a restore.
    const colleagues = people?.filter(
        ({ id, kind, removed_at }) => id !== me?.person?.id && kind === "person" && !removed_at,
    );
    const ownStart = people?.find(({ id }) => id === me?.person?.id)?.created_at ?? "";
    const isRestored = colleagues?.some(({ created_at }) => created_at < ownStart);
    const start = isFirst && colleagues && (isRestored ? "restored" : team.repositories.length === 0 && "setup");
    useEffect(() => {
        if (start && !route.page) navigate({ page: start });
    }, [start, route.page]);
    const known = [...[...pages, ...MORE_PAGES].map(({ id }) => id), ...PROJECT_PAGES, "setup", "restored"];
    const page = known.find((id) => id === pageOf(route)) ?? "home";
    const isProject = PROJECT_PAGES.includes(page);
    const hasSearchBox = isProject || ["home", "search", "graph"].includes(page);
    useShortcut("/", !hasSearchBox && (() => navigate({ page: "search" })));
    // Others add projects and change their members at any time, so these are loaded again on each page.
    const projects = useLoad(loadOwnProjects, `${revision} ${page} ${project}`).data;
    const managed =
        useLoad(
            useCallback(async () => (team ? loadManaged() : []), [team]),
            revision,
        ).data ?? [];
    setShownNames([...managed, ...(projects ?? [])]);
    const workspace = useMemo(() => {
        const changed = (message: string, undo?: Notice["undo"]) => {
            setToast({ message, undo });
            forgetAuthors();
            setRevision((count) => count + 1);
        };
        const canApprove = canWrite && identity.scopes.includes("admin:write");
        return {
            author: identity.author,
            canWrite,
            canApprove,
            team,
            own: me?.person,
            listed: me?.personal_project ? me.repositories : undefined,
            projects: projects ?? [],
            project,
            authorFilter,
            names: names ?? [],
            revision,
            changed,
        };
    }, [identity, canWrite, team, me, projects, project, authorFilter, names, revision]);

    // Agents add conflicts and approvals at any time, so they are loaded again on each page.
    const stats = useLoad(loadStats, `${revision} ${page}`);
    const approvals = useLoad(loadApprovals, `${revision} ${page}`);
    const waiting = { conflicts: stats.data?.open_conflicts ?? 0, approvals: approvals.data?.pending.length ?? 0 };
    const recent = useLoad(loadProjects, revision).data ?? [];
    const isUnread = ({ name }: { name: string }) =>
        !name.includes("*") && !projects?.some((own) => isSame(own.name, name));
    const named = [...(projects ?? []), ...managed.filter((entry) => entry.access === "restricted" && isUnread(entry))];
    // A finished project is still found by its name, so that it can be read and resumed.
    const listed = named.filter(({ finished }) => !finished);
    const all = distinct([...recent, ...named.map(({ name }) => name), me?.personal_project ?? ""]);

    return (
        <WorkspaceContext.Provider value={workspace}>
            <Shell
                pages={pages.map((entry) =>
                    entry.id === "inbox" ? { ...entry, count: waiting.conflicts + waiting.approvals } : entry,
                )}
                more={MORE_PAGES}
                page={page}
                projects={
                    <ProjectLinks
                        listed={listed}
                        all={[...all, EVERYWHERE]}
                        personal={me?.personal_project}
                        opened={isProject ? project : undefined}
                    />
                }
                warnings={me?.warnings}
                signOut={signOut}
                account={
                    <>
                        <span class="muted" title={identity.author}>
                            {me?.person && `${me.person.name} · `}
                            {identity.tenant_id}
                        </span>
                        {!canWrite && <span class="badge">Read-only</span>}
                        {canWrite && me?.kind === "unclaimed" && <ClaimKey />}
                    </>
                }
                controls={SCOPED_PAGES.includes(page) && <ProjectPicker chosen={project} projects={all} />}
            >
                {page === "home" && <Home {...waiting} />}
                {isProject && <Project key={project} route={route} managed={projects ? managed : []} />}
                {page === "activity" && <Activity key={project} route={route} />}
                {page === "search" && <Search route={route} />}
                {page === "setup" && me?.person && <Setup own={me.person} managed={managed} />}
                {page === "restored" && me?.person && <Restored own={me.person} />}
                {page === "graph" && <Explore route={route} />}
                {page === "inbox" && <Inbox key={project} approvals={approvals} />}
                {page === "transfer" && <Transfer />}
                {page === "trash" && (
                    <Trash
                        key={project}
                        isAdministrator={identity.scopes.includes("admin:write")}
                        personalProject={me?.personal_project}
                    />
                )}
                {page === "sign-ins" && <SignIns signOut={signOut} />}
                {page === "overview" && <Overview />}
                {page === "people" && <People ownId={me?.person?.id} canManage={canManage} managed={managed} />}
            </Shell>
            <ResumeEdit />
            <Toast notice={toast} />
        </WorkspaceContext.Provider>
    );
}

initTheme();
ignoreDoubleClicks();
render(
    <SignIn
        purpose="See and correct what your agents remember."
        hint="The key is kept in this tab until you close it. Other tabs may ask for it again."
        identify={identify}
        personOf={personOf}
    >
        {(identity, signOut) => <Studio identity={identity} signOut={signOut} />}
    </SignIn>,
    document.body,
);
