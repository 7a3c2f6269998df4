import { useCallback, useEffect, useState } from "preact/hooks";
import { PAGE_BUDGET, tool } from "../api/client.ts";
import type { Session } from "../api/types.ts";
import { AuthorFilter } from "../people/AuthorFilter.tsx";
import { isEndUser, partsOf } from "../project/names.ts";
import { fetchPages, useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { count, countMemories, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, navigate, toConversation, type Route } from "../ui/route.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { Changes } from "./Changes.tsx";
import { Reader } from "./Reader.tsx";

const PAGE_SIZE = 50;
const REQUESTS_MAX = 20;

async function loadSessions(project: string, person: string) {
    const pages = await fetchPages(REQUESTS_MAX, (cursor) =>
        tool("list_context_scopes", { project, person: person || undefined, token_budget: PAGE_BUDGET, cursor }),
    );
    const sessions = pages
        .flatMap((page) => page.details)
        .filter((detail): detail is Session => detail.kind === "session" && !!detail.turns)
        .sort((a, b) => timeOf(b).localeCompare(timeOf(a)));
    return { sessions, truncated: !!pages.at(-1)?.next_cursor || pages[0].warnings?.includes("list_cut") };
}

/** The stored title is the start of the first message, where clients put elements of their own. */
function titleOf({ title = "", session_id }: Session): string {
    const typed = title.replace(/^(\s*<([a-z][\w-]*)\b[^>]*>.*?(<\/\2>|$))+/is, "").trim();
    return shorten(typed || title.replace(/<[^>]*>?/g, " ").trim() || session_id, 90);
}

const timeOf = (session: Session) => session.ended_at ?? session.last_used_at ?? "";
const dayOf = (session: Session | undefined) =>
    session && timeOf(session) && new Date(timeOf(session)).toLocaleDateString("en", { dateStyle: "full" });

export function Conversations({ route, title }: { route: Route; title: string }) {
    const { session, of: project = "", page } = route;
    const { project: scope, authorFilter, revision } = useWorkspace();
    const [filter, setFilter] = useState("");
    const loaded = useLoad(
        useCallback(() => loadSessions(scope, authorFilter), [scope, authorFilter]),
        revision,
    );
    const isOpen = (other: Session) => other.session_id === session && (other.project ?? "") === project;
    const opened = loaded.data?.sessions.find(isOpen);
    const matches = (other: Session) =>
        `${other.title ?? ""} ${other.session_id}`.toLowerCase().includes(filter.toLowerCase());
    const isActivity = page === "activity";
    // An application's chats would bury the team's own. They are listed under their end user's project.
    const isListed = (other: Session) => !isActivity || !!scope || !isEndUser(other.project ?? "");
    const matching = loaded.data?.sessions.filter((other) => isListed(other) && matches(other)) ?? [];
    useEffect(
        () => document.querySelector('.result[aria-current="true"]')?.scrollIntoView({ block: "nearest" }),
        [opened?.session_id],
    );
    const { shown, ...pager } = usePaged(matching, PAGE_SIZE);
    return (
        <main class="explore conversations" data-open={!!session} data-changes={isActivity}>
            <h1 class="visually-hidden">{title}</h1>
            <section class="list" aria-label="All conversations">
                <div class="row">
                    <input
                        type="search"
                        class="search"
                        aria-label="Filter by title"
                        placeholder="Filter by title"
                        onInput={(event) => setFilter(event.currentTarget.value)}
                    />
                    <AuthorFilter />
                </div>
                <Await value={loaded}>
                    {({ truncated }) => (
                        <>
                            <Pager {...pager}>{count(matching.length, "conversation")}</Pager>
                            {truncated && (
                                <p class="notice">These are the most recent ones. Choose a project to see others.</p>
                            )}
                            <ul class="results" aria-label="Conversations">
                                {shown.map((other, at) => (
                                    <li key={JSON.stringify([other.project, other.session_id])}>
                                        {dayOf(other) !== dayOf(shown[at - 1]) && <h2 class="day">{dayOf(other)}</h2>}
                                        <a
                                            class="result"
                                            href={href({ ...toConversation(other.session_id, other.project), page })}
                                            aria-current={isOpen(other)}
                                        >
                                            <span class="excerpt">
                                                <WithCode text={titleOf(other)} />
                                            </span>
                                            <span class="badges">
                                                {timeOf(other) &&
                                                    `${new Date(timeOf(other)).toLocaleTimeString("en", { timeStyle: "short" })} · `}
                                                {count(other.turns ?? 0, "turn")}
                                                {!!other.nodes && ` · ${countMemories(other.nodes)}`}
                                                {other.author && (
                                                    <span class="project">
                                                        <Author id={other.author} person={other.person} />
                                                    </span>
                                                )}
                                                {!scope && other.project && (
                                                    <span class="project">{partsOf(other.project).name}</span>
                                                )}
                                            </span>
                                        </a>
                                    </li>
                                ))}
                            </ul>
                        </>
                    )}
                </Await>
            </section>
            <section class="scroll" aria-label="Reader" tabIndex={0}>
                <div class="page dense">
                    {session ? (
                        <Reader
                            key={`${project} ${session}`}
                            project={project}
                            session={session}
                            title={opened ? titleOf(opened) : session}
                            start={route.turn}
                            back={href({ ...toConversation(), page })}
                            onDeleted={() => navigate({ ...toConversation(), page })}
                        />
                    ) : isActivity ? (
                        <Changes />
                    ) : (
                        <Empty title="Choose a conversation">Hooks and imports record them word for word.</Empty>
                    )}
                </div>
            </section>
        </main>
    );
}
