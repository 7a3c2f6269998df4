import { useCallback } from "preact/hooks";
import { Part } from "../browse/Part.tsx";
import { Changes } from "../conversations/Changes.tsx";
import { SearchBox } from "../explore/SearchBox.tsx";
import { hasEnded, loadDueKeys } from "../people/renewal.ts";
import { useLoad } from "../ui/async.ts";
import { count, formatDate } from "../ui/format.ts";
import { href, toPage } from "../ui/route.ts";
import { useWorkspace } from "../workspace.ts";
import { Connect } from "./Connect.tsx";

const NEWS_MAX = 8;

export function Home({ approvals, conflicts }: { approvals: number; conflicts: number }) {
    const { own, team, revision } = useWorkspace();
    const isAdministrator = !!team;
    const { data: keys = [] } = useLoad(
        useCallback(async () => (isAdministrator ? loadDueKeys() : []), [isAdministrator]),
        revision,
    );
    const waiting = [
        approvals > 0 && `${count(approvals, "change waits", "changes wait")} for approval`,
        conflicts > 0 && `${count(conflicts, "pair")} of notes may contradict each other`,
    ].filter((text) => text !== false);
    return (
        <main class="page">
            <h1>{own ? `Welcome, ${own.name}` : "Home"}</h1>
            <SearchBox query="" page="search" />
            <Connect />
            {waiting.length + keys.length > 0 && (
                <Part title="Waiting for you">
                    <ul class="card lines">
                        {waiting.map((text) => (
                            <li key={text}>
                                <a href={href(toPage("inbox"))}>{text}</a>
                            </li>
                        ))}
                        {keys.map((key) => (
                            <li key={key.key_id}>
                                <a href={href({ ...toPage("people"), show: "services" })}>
                                    The key of {key.name} {hasEnded(key) ? "ended" : "ends"} on{" "}
                                    {formatDate(key.expires_at ?? "")}, and needs renewing
                                </a>
                            </li>
                        ))}
                    </ul>
                </Part>
            )}
            <Part title="What is new" actions={<a href={href(toPage("activity"))}>All activity</a>}>
                <Changes limit={NEWS_MAX} />
            </Part>
        </main>
    );
}
