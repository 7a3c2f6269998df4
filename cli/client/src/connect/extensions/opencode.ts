import { hook, type Session } from "./hook.ts";

interface Input {
    directory: string;
    client: {
        session: { get(options: { path: { id: string } }): Promise<{ data?: { parentID?: string } }> };
        tui: { showToast(options: { body: { message: string; variant: "info" } }): Promise<unknown> };
    };
}

interface Part {
    id: string;
    sessionID: string;
    messageID: string;
    type: string;
    text?: string;
    synthetic?: boolean;
    tool?: string;
    state?: { status: string };
}

interface Conversation {
    isSubagent: boolean;
    isBriefed?: boolean;
    /** The arguments of the command whose template is the next message. */
    typed?: string;
    response?: string;
    /** The commands, edits, questions and failed calls since the prompt, each with the text that followed it. */
    calls?: Partial<Part>[];
    /** The message that made the last recorded call, until the agent speaks or goes on to other calls. */
    caller?: string;
}

const RECORDED_TOOLS = ["bash", "edit", "write", "apply_patch", "question"];
/** Well below the size of a payload that the hook accepts. */
const CALLS_CHARS_MAX = 4_000_000;

function record(conversation: Conversation, part: Partial<Part>): void {
    const calls = [...(conversation.calls ?? []), part];
    if (JSON.stringify(calls).length <= CALLS_CHARS_MAX) conversation.calls = calls;
}

export function Waggle({ directory, client }: Input): object {
    const conversations = new Map<string, Conversation>();
    const notify = (message: string): void => {
        client.tui.showToast({ body: { message, variant: "info" } }).catch(() => undefined);
    };
    const sessionOf = (id: string): Session => ({ id, cwd: directory, headless: process.argv.slice(1, 4).includes("run"), notify });
    let delivery: Promise<unknown> = Promise.resolve();

    async function conversationOf(id: string): Promise<Conversation> {
        const known = conversations.get(id);
        if (known) return known;
        const { data } = await client.session.get({ path: { id } });
        const conversation = { isSubagent: Boolean(data?.parentID) };
        conversations.set(id, conversation);
        return conversation;
    }

    return {
        async "command.execute.before"(input: { sessionID: string; arguments: string }): Promise<void> {
            (await conversationOf(input.sessionID)).typed = input.arguments;
        },
        async "chat.message"({ sessionID }: { sessionID: string }, { parts }: { parts: Part[] }): Promise<void> {
            const [conversation, last] = [await conversationOf(sessionID), parts.at(-1)];
            if (conversation.isSubagent || !last) return;
            await delivery;
            const own = parts.filter((part) => part.type === "text" && !part.synthetic).map((part) => part.text);
            const prompt = conversation.typed ?? own.join("\n");
            const briefing = conversation.isBriefed ? "" : await hook("SessionStart", sessionOf(sessionID));
            conversations.set(sessionID, { isSubagent: false, isBriefed: true });
            const recalled = await hook("UserPromptSubmit", sessionOf(sessionID), { prompt });
            const text = [briefing, recalled].filter(Boolean).join("\n");
            if (text) parts.push({ id: `${last.id}w`, sessionID, messageID: last.messageID, type: "text", text, synthetic: true });
        },
        async "experimental.text.complete"({ sessionID }: { sessionID: string }, { text }: { text: string }): Promise<void> {
            const conversation = await conversationOf(sessionID);
            if (conversation.caller) record(conversation, { type: "text", text });
            [conversation.response, conversation.caller] = [text, undefined];
        },
        async event({ event }: { event: { type: string; properties: { sessionID?: string; part?: Part } } }): Promise<void> {
            const { sessionID, part } = event.properties;
            const id = sessionID ?? part?.sessionID ?? "";
            const conversation = conversations.get(id);
            if (!conversation || conversation.isSubagent) return;
            const status = part?.state?.status;
            if (part && (status === "error" || (status === "completed" && RECORDED_TOOLS.includes(part.tool ?? "")))) {
                record(conversation, part);
                conversation.caller = part.messageID;
            } else if (part?.type === "tool" && part.messageID !== conversation.caller) conversation.caller = undefined;
            // The last text was the summary, and the briefing has left the context.
            if (event.type === "session.compacted") conversations.set(id, { isSubagent: false });
            if (event.type === "session.idle" && conversation.response) {
                delivery = hook("Stop", sessionOf(id), { last_assistant_message: conversation.response, tool_parts: conversation.calls });
                conversation.response = undefined;
                await delivery;
            }
        },
        async dispose(): Promise<void> {
            await delivery;
        },
    };
}
