// The changes to one note in a list, where the reader may change it.
import { useState } from "preact/hooks";
import { hasStatus, memoryPath, request, tool } from "../api/client.ts";
import type { FullMemory } from "../api/types.ts";
import { AlsoSaid } from "../inspector/AlsoSaid.tsx";
import { EditMemory } from "../inspector/EditMemory.tsx";
import { deleteMemory } from "../inspector/sources.tsx";
import { isEndUser, useMayWrite } from "../project/names.ts";
import { undoOf, undoOfBatches } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useAction } from "../ui/async.ts";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { shorten } from "../ui/format.ts";
import { Menu, type MenuItem } from "../ui/Menu.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { MoveNote } from "./MoveNote.tsx";
import { ReplaceNote } from "./ReplaceNote.tsx";

interface Props {
    /** An ID, or a handle, which may also stand for a turn. */
    id: string;
    project?: string;
    text: string;
    /** A section stays with its page. */
    isSection?: boolean;
    more?: (MenuItem | undefined)[];
}

type Form = "edit" | "replace" | "move";

const isHandle = (id: string) => !id.includes("-");

async function read(id: string): Promise<FullMemory> {
    try {
        return await request<FullMemory>("GET", memoryPath(id));
    } catch (error) {
        if (!(isHandle(id) && hasStatus(error, 404))) throw error;
        throw new Error("This is a sentence of a chat. You can delete it, or add a note instead.", { cause: error });
    }
}

export function NoteMenu({ id, project, text, isSection, more = [] }: Props) {
    const { changed } = useWorkspace();
    const mayWrite = useMayWrite()(project);
    const action = useAction();
    const [opened, setOpened] = useState<
        { view: Form; memory: FullMemory } | { view: "forget" | "delete" | "error" }
    >();
    const [messages, setMessages] = useState<string[]>([]);
    const close = () => {
        setOpened(undefined);
        setMessages([]);
    };
    const open = (view: Form) => () =>
        action.run(async () => {
            setOpened({ view: "error" });
            setOpened({ view, memory: await read(id) });
        });
    const confirm = async () => {
        const deleted = await deleteMemory({ id }, false, messages);
        const undo = undoOfBatches(deleted.batches, changed) ?? (await undoOf(deleted.id, project, changed));
        close();
        changed("Deleted.", undo);
    };
    const forget = async () => {
        const { batch } = await tool("delete_node", { node_id: id, also: messages, reason: "asked_to_forget" });
        close();
        changed("Forgotten.", undoOfBatches(typeof batch === "number" ? [batch] : [], changed));
    };
    return (
        <>
            <Menu
                label={`Actions for ${shorten(text, 40)}`}
                items={[
                    mayWrite && { title: "Edit", onSelect: open("edit") },
                    mayWrite && !isSection && { title: "Replace", onSelect: open("replace") },
                    mayWrite && !isSection && !isEndUser(project ?? "") && { title: "Move", onSelect: open("move") },
                    mayWrite &&
                        !isSection && { title: "Forget", danger: true, onSelect: () => setOpened({ view: "forget" }) },
                    mayWrite && { title: "Delete", danger: true, onSelect: () => setOpened({ view: "delete" }) },
                    ...more,
                ]}
            />
            {opened?.view === "edit" && <EditMemory memory={opened.memory} onClose={close} />}
            {opened?.view === "replace" && <ReplaceNote memory={opened.memory} onClose={close} />}
            {opened?.view === "forget" && (
                <FormDialog title="Forget this?" submit="Forget it" danger onSubmit={forget} onClose={close}>
                    <p class="turn text">{shorten(text, 200)}</p>
                    <p>The note is deleted, and its words are hidden in the chats that it came from.</p>
                    <UndoNote projects={[project]} />
                    <AlsoSaid id={id} text={text} chosen={messages} onChange={setMessages} />
                </FormDialog>
            )}
            {opened?.view === "move" && <MoveNote memory={opened.memory} onClose={close} />}
            {opened?.view === "error" && !!action.error && (
                <Dialog title="This cannot be changed" onClose={close}>
                    <ErrorNotice error={action.error} />
                </Dialog>
            )}
            {opened?.view === "delete" && (
                <FormDialog title="Delete this?" submit="Delete it" danger onSubmit={confirm} onClose={close}>
                    <p class="turn text">{shorten(text, 200)}</p>
                    <p>Agents no longer get it. {!isSection && "A note that it replaced becomes current again."}</p>
                    <UndoNote projects={[project]} />
                    {!isSection && <AlsoSaid id={id} text={text} chosen={messages} onChange={setMessages} />}
                </FormDialog>
            )}
        </>
    );
}
