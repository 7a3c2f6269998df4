// Gives the messages of a conversation identities that survive retries, regeneration and a shortened history.
import { digest, idOf, localTime, timeOf } from "./arguments.js";
import { field, isTextlessBlock, optionOf, roleOf, speakerOf, textOf, type Speaker } from "./content.js";
import type { Time } from "./types.js";

/** At up to four bytes each, these fit the 1 MiB of one message. */
const MESSAGE_PIECE = /.{1,262144}/gsu;

export interface Message {
    role: Speaker;
    content: string;
    /**
     * Its own ID, or else one from its text and the number of equal messages before it.
     * For a reply, it comes from the message that it answers.
     */
    id: string;
    saidAt?: string;
    name?: string;
}

/** Messages that have their identities already, because they were read as part of a longer conversation. */
const identified = new WeakSet<object>();

/** What the user and the assistant said, with each position. Messages without text and summaries are left out. */
export function readMessages(messages: unknown): (Message & { at: number })[] {
    if (!Array.isArray(messages) || roleOf(messages)) throw new TypeError("messages must be an array of messages");
    const seen = new Map<string, number>();
    const counted = (...texts: string[]) => {
        const hash = digest(JSON.stringify(texts));
        const count = (seen.get(hash) ?? 0) + 1;
        seen.set(hash, count);
        return `${hash}.${count}`;
    };
    let answered: { own: string; content: string } | undefined;
    return messages.flatMap((given: unknown, at) => {
        if (identified.has(given as object)) return [{ ...(given as Message), at }];
        const name = `messages[${at}]`;
        const role = typeof given === "string" ? "user" : roleOf(given);
        if (!role && !isTextlessBlock(given)) {
            throw new TypeError(`${name} must be a message with the role user, assistant, system, developer or tool`);
        }
        const content = textOf(given, name);
        if (!role || role === "other" || !content.trim()) return [];
        const own = idOf(optionOf(given, "messageId") ?? field(given, "id"), `${name}.id`);
        if (role === "user") answered = { own, content };
        // A replay gives a reply a new ID, and a shorter history gives the user's message a lower count.
        const id = (answered?.own ?? own) || counted(role, answered?.content ?? "", content);
        const message = {
            role,
            content,
            id,
            at,
            name: speakerOf(given),
            saidAt: timeOf(field(given, "saidAt"), `${name}.saidAt`),
        };
        identified.add(message);
        return [message];
    });
}

export function handoffOf(messages: Message[], saidAt?: Time): object[] {
    const time = timeOf(saidAt, "saidAt") ?? localTime(new Date());
    // Replies before the user's first message may be the end of an exchange that is stored already.
    const start = messages.findIndex(({ role }) => role === "user");
    return messages.slice(Math.max(start, 0)).flatMap(({ role, content: text, id, name, saidAt: timestamp = time }) => {
        const pieces = text.replaceAll("\0", "\ufffd").match(MESSAGE_PIECE) ?? [];
        return pieces.flatMap((content, at) => {
            // Stored IDs depend on this hash.
            const message_id = digest(JSON.stringify([id, role, at, content]));
            return content.trim() ? [{ role, name, content, timestamp, message_id }] : [];
        });
    });
}
