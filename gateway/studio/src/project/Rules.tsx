// The page that every agent of a repository reads first, as a document.
import { useCallback, useRef, useState } from "preact/hooks";
import { Sections } from "../context/Lines.tsx";
import { EVERYWHERE, loadPage, toMarkdownUrl } from "../context/load.ts";
import { PromptPreview } from "../context/PromptPreview.tsx";
import { ConnectCommands } from "../home/Connect.tsx";
import { useLoad } from "../ui/async.ts";
import { Icon } from "../ui/Icon.tsx";
import { Menu } from "../ui/Menu.tsx";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AddLine } from "./AddLine.tsx";
import { isRepository, useMayAdd } from "./names.ts";
import { isAnythingWaiting, Waiting } from "./Waiting.tsx";

export function Rules({ project }: { project: string }) {
    const { revision } = useWorkspace();
    const canWrite = useMayAdd()(project);
    const key = project || EVERYWHERE;
    const page = useLoad(
        useCallback(() => loadPage(key), [key]),
        revision,
    );
    const [dialog, setDialog] = useState<"add">();
    const close = () => setDialog(undefined);
    const { data } = page;
    const download = (href: string) =>
        Object.assign(document.createElement("a"), { download: "project-page.md", href }).click();
    const aside = useRef<HTMLElement>(null);
    const suggestions = data?.others?.filter((line) => line.suggested).length ?? 0;
    const waiting = suggestions + (data?.failures?.length ?? 0);
    const isSplit = data && isAnythingWaiting(data);
    return (
        <>
            <div class="row between">
                <div>
                    <p class="muted">Coding agents read this page at the start of each conversation.</p>
                    {waiting > 0 && (
                        <button type="button" class="link to-review" onClick={() => aside.current?.scrollIntoView()}>
                            {waiting} to review
                        </button>
                    )}
                </div>
                <div class="row">
                    {canWrite && (
                        <button type="button" class="primary" onClick={() => setDialog("add")}>
                            <Icon name="plus" /> Add a line
                        </button>
                    )}
                    <Menu
                        label="Actions for this page"
                        items={[
                            !!data?.lines.length && {
                                title: "Export as Markdown",
                                onSelect: () => download(toMarkdownUrl(project, data)),
                            },
                        ]}
                    />
                </div>
            </div>
            <div class={isSplit ? "split" : undefined}>
                <section class="card stack document" aria-label="Project page">
                    <Await value={page}>
                        {(found) => (
                            <Sections
                                page={found}
                                empty={suggestions ? <StartWithSuggestions /> : <HowToFill project={project} />}
                            />
                        )}
                    </Await>
                </section>
                {isSplit && (
                    <aside ref={aside} class="stack" aria-label="Waiting for a decision">
                        <Waiting project={key} page={data} />
                    </aside>
                )}
            </div>
            <PromptPreview />
            {dialog === "add" && <AddLine project={project} onClose={close} />}
        </>
    );
}

function HowToFill({ project }: { project: string }) {
    if (!isRepository(project)) return <Empty title="This page is still empty">Rules and decisions appear here.</Empty>;
    return (
        <>
            <h2>This page is still empty</h2>
            <p>Add a rule here, or connect your coding clients and correct them as you work:</p>
            <ConnectCommands />
            <p>
                If you let your client curate when <code>connect</code> asks, it turns corrections, traps and decisions
                into lines. To start from your existing logs, run <code>waggle import --find-logs</code> and then{" "}
                <code>waggle curate</code>.
            </p>
        </>
    );
}

function StartWithSuggestions() {
    return (
        <div>
            <h2>Start with the suggestions</h2>
            <p>
                People have said them in conversations. Confirm those that are lasting rules, and agents read them here.
            </p>
        </div>
    );
}
