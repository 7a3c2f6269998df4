// One project, or all of them: who reads it, and a tab for each way to look at it.
import { useCallback, useState } from "preact/hooks";
import type { ManagedProject } from "../api/types.ts";
import { Contents } from "../browse/Contents.tsx";
import { Selection } from "../browse/Selection.tsx";
import { EVERYWHERE, loadPage } from "../context/load.ts";
import { SearchBox } from "../explore/SearchBox.tsx";
import { ProjectSettings } from "../team/ProjectSettings.tsx";
import { useLoad } from "../ui/async.ts";
import { href, pageOf, toPage, type Route } from "../ui/route.ts";
import { Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AboutMe } from "./AboutMe.tsx";
import { Members } from "./Members.tsx";
import {
    entryOf,
    isEndUser,
    isPersonal,
    isRepository,
    isSame,
    isShared,
    partsOf,
    readersOf,
    useIsListed,
} from "./names.ts";
import { Lock } from "./ProjectLinks.tsx";
import { Rules } from "./Rules.tsx";

const TITLES = { about: "About me", context: "Rules", contents: "Contents" };
type Tab = keyof typeof TITLES;

/** The last two open Contents at its notes and at its chats. Search results of MCP clients link to them. */
export const PROJECT_PAGES = ["project", "about", "contents", "context", "memories", "conversations"];

const startsWithRules = (project: string) => isRepository(project) || isEndUser(project) || project === EVERYWHERE;

/** Rules are for coding agents, so another project has that tab only once it has one. */
async function loadHasRules(project: string): Promise<boolean> {
    if (!project || startsWithRules(project)) return !!project;
    // A list of notes is filtered by kind after it is cut, so its first page may have none of the rules.
    const { lines, others = [] } = await loadPage(project);
    const own = [...lines, ...others].filter(({ everywhere }) => !everywhere);
    return own.some(({ section, suggested }) => suggested === true || section === "Rules" || section === "Traps");
}

/** The first is the default. */
function tabsOf(project: string): [Tab, ...Tab[]] {
    if (!project) return ["contents"];
    if (isPersonal(project) && !partsOf(project).place) return ["about", "contents", "context"];
    return startsWithRules(project) ? ["context", "contents"] : ["contents", "context"];
}

function tabOf(page: string, project: string): Tab {
    if (page === "context") return page;
    return page === "project" || page === "about" ? tabsOf(project)[0] : "contents";
}

/** `managed` has the projects that the reader administers, of which they may not read all. */
export function Project({ route, managed }: { route: Route; managed: ManagedProject[] }) {
    const { project, projects, team, revision } = useWorkspace();
    const [isEditing, setEditing] = useState(false);
    const tab = tabOf(pageOf(route), project);
    const hasRules = useLoad(
        useCallback(() => loadHasRules(project), [project]),
        revision,
    ).data;
    const tabs = tabsOf(project).filter(
        (id) => id !== "context" || id === tab || (hasRules ?? startsWithRules(project)),
    );
    const readable = entryOf(projects, project);
    const entry = readable ?? entryOf(managed, project);
    const isOwnEntry = !!entry && isSame(entry.name, project);
    const { name, place } = partsOf(isOwnEntry ? entry.name : project);
    const isLockedOut = !readable && isOwnEntry && entry.access === "restricted";
    const hasReaders = !!entry || (!!project && !isShared(project));
    // The list has a restricted project's name only for its members.
    const isUnknown = !useIsListed()(project) && !!project && !entry;
    return (
        <main class="explore">
            <div class="scroll">
                <div class="page wide dense">
                    <div class="row between">
                        <div>
                            <h1>
                                {place && <span class="place">{place}/</span>}
                                {tabs[0] === "about" ? TITLES.about : name || "All projects"}{" "}
                                {entry?.access === "restricted" && <Lock />}
                            </h1>
                            {isOwnEntry && entry.description && <p>{entry.description}</p>}
                            {hasReaders && <p class="muted">{readersOf(project, entry?.access, entry?.finished)}</p>}
                        </div>
                        <div class="row">
                            <SearchBox query="" page="search" />
                            {(team ? isShared(project) : readable && readable.access !== "open") && (
                                <button type="button" onClick={() => setEditing(true)}>
                                    {team ? "Settings" : "Members"}
                                </button>
                            )}
                        </div>
                    </div>
                    {isUnknown && (
                        <p class="notice">
                            You are not a member of this project, or nobody has listed it. An administrator can change
                            that.
                        </p>
                    )}
                    {isLockedOut ? (
                        <Empty title="You are not a member">You can still change its members under Settings.</Empty>
                    ) : (
                        <>
                            {tabs.length > 1 && (
                                <div class="tabs" role="group" aria-label="Tabs">
                                    {tabs.map((id) => (
                                        <a key={id} href={href(toPage(id, project))} aria-current={id === tab}>
                                            {TITLES[id]}
                                        </a>
                                    ))}
                                </div>
                            )}
                            {tab === "about" && <AboutMe />}
                            {tab === "context" && <Rules project={project} />}
                            {tab === "contents" && <Contents route={route} />}
                        </>
                    )}
                </div>
            </div>
            {tab === "contents" && route.memory && <Selection key={route.memory} id={route.memory} />}
            {isEditing && !team && <Members project={project} onClose={() => setEditing(false)} />}
            {isEditing && team && <ProjectSettings project={project} onClose={() => setEditing(false)} />}
        </main>
    );
}
