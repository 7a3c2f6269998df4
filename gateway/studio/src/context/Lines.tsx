// Lines that an agent is given, each with who said it, its evidence and the ways to change it.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { MoveNote } from "../browse/MoveNote.tsx";
import { Conversation } from "../inspector/Conversation.tsx";
import { EditMemory } from "../inspector/EditMemory.tsx";
import { Evidence } from "../inspector/Evidence.tsx";
import { isEndUser, useMayWrite } from "../project/names.ts";
import { ageInWords } from "../ui/Age.tsx";
import { Author } from "../ui/Author.tsx";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { WithCode } from "../ui/highlight.tsx";
import { Menu, type MenuItem } from "../ui/Menu.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { applyEverywhere, headOf, reopen, sectionsOf, setPinned, type Context, type Line } from "./load.ts";
import { Predecessors } from "./Predecessors.tsx";

const ORIGINS: Record<string, string> = {
    explicit: "Stored or confirmed on purpose",
    curated: "Written by the curator",
    extracted: "Stated in a conversation",
    turn: "From an earlier conversation",
};

interface Display {
    /** Says how each line came about. */
    withOrigin?: boolean;
    /** The line waits beside the page, so its decision has buttons. */
    isWaiting?: boolean;
}

export function Sections({ page, empty, ...display }: Display & { page: Context; empty: ComponentChildren }) {
    if (!page.lines.length) return <>{empty}</>;
    return (
        <>
            {sectionsOf(page).map(({ title, lines }) => (
                <div key={title}>
                    <h3>{title}</h3>
                    <Lines lines={lines} {...display} />
                </div>
            ))}
        </>
    );
}

export function Lines({ lines, ...display }: Display & { lines: Line[] }) {
    return (
        <ul class="lines">
            {lines.map((line) => (
                <Item key={line.node_id ?? line.text} line={line} {...display} />
            ))}
        </ul>
    );
}

/** A line names only other people than its reader, and for a note, who said it. */
function Byline({ line, withOrigin, isWaiting }: Display & { line: Line }) {
    const { project } = useWorkspace();
    const { date, labels } = headOf(line);
    const speaker = labels.find((label) => label.startsWith("by "))?.slice(3);
    const reader = isEndUser(project) && !line.everywhere ? "This end user" : "You";
    const unnamed = labels.some((label) => label.startsWith("at ")) ? "Somebody" : reader;
    return (
        <span class="badges">
            <span>
                {speaker ? (
                    <Author id={speaker} />
                ) : line.origin === "curated" ? (
                    <Author id={line.author} person={line.person} />
                ) : (
                    unnamed
                )}{" "}
                · <span title={date}>{line.age ? ageInWords(line.age) : date}</span>
            </span>
            {labels
                .filter((label) => !label.startsWith("by ") && !(isWaiting && label === "unconfirmed"))
                .map((label) => (
                    <span class={label === "pinned" ? "badge accent" : "badge"}>{label}</span>
                ))}
            {line.everywhere && <span class="badge">every project</span>}
            {line.branch && <span class="badge">branch {line.branch}</span>}
            {withOrigin && <span>{ORIGINS[line.origin]}</span>}
        </span>
    );
}

type View = "edit" | "evidence" | "everywhere" | "move";

function Item({ line, withOrigin, isWaiting }: Display & { line: Line }) {
    const { content, node_id: id = "", turn, pinned, suggested } = line;
    const { project, changed } = useWorkspace();
    const canWrite = useMayWrite()(line.everywhere ? "" : project);
    const action = useWrite();
    const [opened, setOpened] = useState<{ view: View; memory: FullMemory }>();
    const [reading, setReading] = useState(false);
    const close = () => setOpened(undefined);
    const item = (title: string, work: () => Promise<void>): MenuItem => ({ title, onSelect: () => action.run(work) });
    const opens = (title: string, view: View) =>
        item(title, async () => setOpened({ view, memory: await request<FullMemory>("GET", memoryPath(id)) }));
    const pin = item(pinned ? "Unpin" : "Pin", async () => {
        await setPinned(id, !pinned);
        changed(pinned ? "Line unpinned." : "Line pinned. No agent or curator will change it.");
    });
    const confirm = item("Confirm", async () => {
        await request("PATCH", memoryPath(id), { body: { confirm: true } });
        changed("The suggestion is now a line of the page.");
    });
    const retire = item(suggested ? "Dismiss" : "Retire", async () => {
        await request("PATCH", memoryPath(id), { body: { valid_to: "now" } });
        changed(suggested ? "Suggestion dismissed." : "Line retired.", async () => {
            await reopen(id);
            changed("It is back.");
        });
    });
    const spread = async () => {
        await applyEverywhere(id);
        close();
        changed("The line now applies to every project.");
    };
    const canChange = canWrite && !!id;
    const decisions = canChange && isWaiting ? [suggested ? confirm : pin, retire] : [];
    const others = [
        canChange && suggested && confirm,
        id && opens("Evidence", "evidence"),
        turn && { title: "Open turn", onSelect: () => setReading(true) },
        canChange && opens("Edit", "edit"),
        canChange && pin,
        canChange && !line.everywhere && opens("Apply to every project", "everywhere"),
        canChange && !suggested && opens("Move", "move"),
        canChange && retire,
    ].filter((other) => !decisions.some((decision) => decision === other));
    return (
        <li>
            <div>
                <p>
                    <WithCode text={content} />
                </p>
                <Byline line={line} withOrigin={withOrigin} isWaiting={isWaiting} />
                {decisions.length > 0 && <Decisions items={decisions} busy={action.busy} />}
                <ErrorNotice error={action.error} />
            </div>
            <Menu label="Actions for this line" items={others} />
            {opened?.view === "edit" && <EditMemory memory={opened.memory} onClose={close} />}
            {opened?.view === "move" && <MoveNote memory={opened.memory} onClose={close} />}
            {opened?.view === "evidence" && (
                <Dialog title="Evidence" onClose={close}>
                    <p class="text">
                        <WithCode text={opened.memory.content} />
                    </p>
                    <Byline line={line} withOrigin />
                    <Predecessors id={id} />
                    <Evidence memory={opened.memory} />
                </Dialog>
            )}
            {opened?.view === "everywhere" && (
                <FormDialog title="Apply to every project?" submit="Apply" onSubmit={spread} onClose={close}>
                    <p class="turn text">{content}</p>
                    <p>
                        Every colleague’s agent then reads it, in your name. Its conversation and its earlier wordings
                        keep their readers.
                    </p>
                </FormDialog>
            )}
            {turn && reading && (
                <Conversation
                    turn={{ ...turn, transcript_id: turn.turn_id }}
                    spans={[]}
                    onClose={() => setReading(false)}
                />
            )}
        </li>
    );
}

export function Decisions({ items, busy }: { items: MenuItem[]; busy: boolean }) {
    return (
        <span class="actions">
            {items.map(({ title, onSelect }, at) => (
                <button
                    key={title}
                    type="button"
                    class={at ? "small quiet" : "small"}
                    aria-disabled={busy}
                    onClick={onSelect}
                >
                    {title}
                </button>
            ))}
        </span>
    );
}
