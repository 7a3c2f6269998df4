// The briefing that the reader's assistant gets for their personal memory, line by line.
import { useCallback, useState } from "preact/hooks";
import { PAGE_BUDGET, tool } from "../api/client.ts";
import { NoteMenu } from "../browse/NoteMenu.tsx";
import { fetchPages, useLoad } from "../ui/async.ts";
import { Icon } from "../ui/Icon.tsx";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { AddLine } from "./AddLine.tsx";

const PAGES_MAX = 10;

interface Told {
    section: string;
    handle: string;
    date: string;
    marks: string[];
    text: string;
}

/** The text form is what an assistant reads, so nothing in it can be missing here. */
async function loadBriefing(project: string) {
    const pages = await fetchPages(PAGES_MAX, (cursor) =>
        tool("prime_context", { project, format: "text", token_budget: PAGE_BUDGET, cursor }),
    );
    const told: Told[] = [];
    let section = "";
    for (const line of pages.flatMap((page) => page.text?.split("\n") ?? [])) {
        const [, handle, date = "", marks = "", text = ""] = /^#(\w+) (\S+) (?:\[(.*?)\] )?(.*)$/s.exec(line) ?? [];
        const last = told.at(-1);
        if (handle) told.push({ section, handle, date, marks: marks.split(", ").filter(Boolean), text });
        else if (line.startsWith("## ")) section = line.slice(3);
        else if (line.startsWith(" ") && last) last.text += `\n${line.trim()}`;
    }
    return { told, isCut: !!pages.at(-1)?.next_cursor };
}

const isOwn = ({ marks }: Told) => marks.includes("personal");

function Line({ line }: { line: Told }) {
    const { project } = useWorkspace();
    return (
        <li>
            <div>
                <p class="text">{line.text}</p>
                <span class="badges">
                    <span>{line.date}</span>
                    {line.marks
                        .filter((mark) => mark !== "personal")
                        .map((mark) => (
                            <span key={mark} class="badge">
                                {mark}
                            </span>
                        ))}
                </span>
            </div>
            {isOwn(line) && <NoteMenu id={line.handle} project={project} text={line.text} />}
        </li>
    );
}

export function AboutMe() {
    const { project, revision, canWrite } = useWorkspace();
    const [isAdding, setAdding] = useState(false);
    const loaded = useLoad(
        useCallback(() => loadBriefing(project), [project]),
        revision,
    );
    return (
        <>
            <div class="row between">
                <p class="muted">Your assistant is told this about you. It can also search the rest, under Contents.</p>
                {canWrite && (
                    <button type="button" class="primary" onClick={() => setAdding(true)}>
                        <Icon name="plus" /> Add a note
                    </button>
                )}
            </div>
            <Await value={loaded}>
                {({ told, isCut }) => {
                    const own = told.filter(isOwn);
                    const shared = told.filter((line) => !isOwn(line));
                    return (
                        <>
                            <section class="card stack document" aria-label="What your assistant is told">
                                {!own.length && (
                                    <Empty title="Your assistant knows nothing about you yet">
                                        Tell it something to remember, or add a note here.
                                    </Empty>
                                )}
                                {[...new Set(own.map(({ section }) => section))].map((title) => (
                                    <div key={title}>
                                        {title && <h3>{title}</h3>}
                                        <ul class="lines">
                                            {own
                                                .filter(({ section }) => section === title)
                                                .map((line) => (
                                                    <Line key={line.handle + line.text} line={line} />
                                                ))}
                                        </ul>
                                    </div>
                                ))}
                                {isCut && (
                                    <p class="notice">There is more than is shown here. Contents has all of it.</p>
                                )}
                            </section>
                            {shared.length > 0 && (
                                <details>
                                    <summary>It is also told what holds for everybody ({shared.length})</summary>
                                    <ul class="lines">
                                        {shared.map((line) => (
                                            <Line key={line.handle + line.text} line={line} />
                                        ))}
                                    </ul>
                                </details>
                            )}
                        </>
                    );
                }}
            </Await>
            {isAdding && <AddLine project={project} isNote onClose={() => setAdding(false)} />}
        </>
    );
}
