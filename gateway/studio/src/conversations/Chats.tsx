import { Fragment } from "preact";
import { useCallback, useState } from "preact/hooks";
import { hasStatus } from "../api/client.ts";
import { Part, ShowAll, type Preview } from "../browse/Part.tsx";
import { deleteConversation, deleteTurn, EFFECTS, SitesNote } from "../inspector/DeleteTurns.tsx";
import { AuthorFilter } from "../people/AuthorFilter.tsx";
import { isEndUser, shortLabelOf, useMayWrite } from "../project/names.ts";
import { undoOfBatches } from "../trash/load.ts";
import { UndoNote } from "../trash/UndoNote.tsx";
import { useLoad } from "../ui/async.ts";
import { Author } from "../ui/Author.tsx";
import { Dialog, FormDialog } from "../ui/Dialog.tsx";
import { count, formatTime } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { Menu } from "../ui/Menu.tsx";
import { usePaged } from "../ui/paged.ts";
import { Pager } from "../ui/Pager.tsx";
import { href, navigate, toConversation, useRoute } from "../ui/route.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { loadChats, type Chat } from "./chats.ts";
import { Message } from "./Reader.tsx";

const PAGE_SIZE = 50;

const dayOf = (chat?: Chat) => chat?.time && new Date(chat.time).toLocaleDateString("en", { dateStyle: "full" });

/** `page` is the one on which a chat opens. */
export function Chats({ page, preview }: { page: string; preview?: Preview }) {
    const { project, authorFilter, revision } = useWorkspace();
    const [filter, setFilter] = useState("");
    const [wantsOlder, setWantsOlder] = useState(false);
    const loaded = useLoad(
        useCallback(() => loadChats(project, authorFilter, wantsOlder), [project, authorFilter, wantsOlder]),
        revision,
    );
    const matches = ({ title, session = "" }: Chat) =>
        `${title} ${session}`.toLowerCase().includes(filter.toLowerCase());
    // An application's chats would bury the team's own. They are listed under their end user's project.
    const isListed = (chat: Chat) => page !== "activity" || !!project || !isEndUser(chat.project);
    const matching = loaded.data?.chats.filter((chat) => isListed(chat) && matches(chat)) ?? [];
    const { shown, ...pager } = usePaged(matching, preview?.limit ?? PAGE_SIZE);
    const { turn } = useRoute();
    const linked = loaded.data?.chats.find(({ turns }) => turns?.some(({ transcript_id }) => transcript_id === turn));
    const hasChats = wantsOlder || loaded.data?.hasOlder === true || !!loaded.data?.chats.length;
    const hasFilters = !preview && (hasChats || !!authorFilter);
    const filters = hasFilters && (
        <>
            <input
                type="search"
                aria-label="Filter by title"
                placeholder="Filter by title"
                value={filter}
                onInput={(event) => {
                    setFilter(event.currentTarget.value);
                    setWantsOlder(true);
                }}
            />
            <AuthorFilter />
        </>
    );
    return (
        <Part title="Chats" actions={filters}>
            {linked && <Exchange chat={linked} onClose={() => navigate({ turn: "", of: "" })} />}
            <Await value={loaded}>
                {({ isCut, hasOlder }) => (
                    <>
                        {hasFilters ? (
                            <Pager {...pager}>{count(matching.length, "chat")}</Pager>
                        ) : (
                            !shown.length && !hasOlder && <p class="muted">No chat has been recorded yet.</p>
                        )}
                        {isCut && !preview && (
                            <p class="notice">
                                These are the most recent ones.{" "}
                                {hasOlder ? (
                                    <button type="button" onClick={() => setWantsOlder(true)}>
                                        Load older chats
                                    </button>
                                ) : (
                                    "Search finds the others."
                                )}
                            </p>
                        )}
                        {shown.length > 0 && (
                            <ul class="card lines" aria-label="Chats">
                                {shown.map((chat, at) => (
                                    <Fragment key={chat.key}>
                                        {!preview && dayOf(chat) && dayOf(chat) !== dayOf(shown[at - 1]) && (
                                            <li>
                                                <h3 class="day">{dayOf(chat)}</h3>
                                            </li>
                                        )}
                                        <Row chat={chat} page={page} />
                                    </Fragment>
                                ))}
                            </ul>
                        )}
                        {preview && (hasOlder || pager.next) && <ShowAll preview={preview}>chats</ShowAll>}
                    </>
                )}
            </Await>
        </Part>
    );
}

/** Returns the batches of the trash that an undo restores. */
async function deleteChat({ project, session, turns = [] }: Chat): Promise<number[]> {
    if (session) await deleteConversation(project, session);
    const batches = [];
    for (const turn of turns) {
        try {
            batches.push(...(await deleteTurn(turn.transcript_id)));
        } catch (error) {
            // It may have gone with its message, or in an earlier attempt.
            if (!hasStatus(error, 404)) throw error;
        }
    }
    return batches;
}

/** A chat without a session. */
function Exchange({ chat, onClose }: { chat: Chat; onClose: () => void }) {
    return (
        <Dialog title={chat.title} onClose={onClose}>
            <ol class="conversation" aria-label="Turns" tabIndex={0}>
                {chat.turns?.map((turn) => (
                    <Message key={turn.transcript_id} turn={turn} isStart={false} />
                ))}
            </ol>
        </Dialog>
    );
}

function Row({ chat, page }: { chat: Chat; page: string }) {
    const { project, changed } = useWorkspace();
    const mayWrite = useMayWrite()(chat.project);
    const [dialog, setDialog] = useState<"read" | "delete">();
    const close = () => setDialog(undefined);
    const remove = async () => {
        const batches = await deleteChat(chat);
        close();
        changed("Deleted the chat.", undoOfBatches(batches, changed));
    };
    return (
        <li>
            <div>
                {chat.session ? (
                    <a class="title" href={href({ ...toConversation(chat.session, chat.project), page })}>
                        <WithCode text={chat.title} />
                    </a>
                ) : (
                    <button type="button" class="title" onClick={() => setDialog("read")}>
                        <WithCode text={chat.title} />
                    </button>
                )}
                <span class="badges">
                    {chat.author && <Author id={chat.author} person={chat.person} />}
                    {chat.time && <span class="project">{formatTime(chat.time)}</span>}
                    <span class="project">{count(chat.length, "message")}</span>
                    {!project && chat.project && <span class="project">{shortLabelOf(chat.project)}</span>}
                </span>
            </div>
            <Menu
                label="Actions for this chat"
                items={[mayWrite && { title: "Delete", danger: true, onSelect: () => setDialog("delete") }]}
            />
            {dialog === "read" && <Exchange chat={chat} onClose={close} />}
            {dialog === "delete" && (
                <FormDialog title="Delete this chat?" submit="Delete it" danger onSubmit={remove} onClose={close}>
                    <p class="turn text">{chat.title}</p>
                    <p>
                        {chat.session
                            ? EFFECTS.conversation
                            : "Its messages are deleted, with the notes that came only from them."}
                    </p>
                    {chat.session && <SitesNote project={chat.project} session={chat.session} />}
                    <UndoNote projects={[chat.project]} />
                </FormDialog>
            )}
        </li>
    );
}
