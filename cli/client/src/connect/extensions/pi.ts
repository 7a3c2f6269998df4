import { hook, type Session } from "./hook.ts";

interface Context {
    cwd: string;
    hasUI?: boolean;
    ui: { notify(message: string, type: "info"): void };
    sessionManager: { getSessionId(): string; getSessionFile(): string | undefined };
}

interface Events {
    session_start: unknown;
    session_compact: unknown;
    input: { text: string; source: string };
    before_agent_start: unknown;
    agent_end: { messages: { role: string; content?: string | { text?: string }[] }[] };
}

interface Pi {
    on<Name extends keyof Events>(name: Name, handler: (event: Events[Name], context: Context) => unknown): void;
}

export default function waggle(pi: Pi): void {
    const sessionOf = ({ sessionManager, cwd, hasUI, ui }: Context): Session => ({
        id: sessionManager.getSessionId(),
        cwd,
        headless: hasUI === false,
        notify: (text) => { ui.notify(text, "info"); },
    });
    let pending: string[] = [];
    for (const [name, source] of [["session_start", "resume"], ["session_compact", "compact"]] as const) {
        pi.on(name, async (_event, context) => {
            // With the log, the hook counts what was said before it first ran.
            const log = { source, transcript_path: context.sessionManager.getSessionFile() ?? "" };
            pending = [await hook("SessionStart", sessionOf(context), log)];
        });
    }
    // Unlike the prompt, the input has no expanded template, and includes what is typed while the agent works.
    pi.on("input", async ({ text, source }, context) => {
        if (source !== "extension") pending.push(await hook("UserPromptSubmit", sessionOf(context), { prompt: text }));
    });
    pi.on("before_agent_start", () => {
        const content = pending.splice(0).filter(Boolean).join("\n");
        return content ? { message: { customType: "waggle", content, display: false } } : undefined;
    });
    pi.on("agent_end", async ({ messages }, context) => {
        const content = messages.findLast((message) => message.role === "assistant")?.content ?? "";
        const text = typeof content === "string" ? content : content.map((block) => block.text ?? "").join("");
        const log = context.sessionManager.getSessionFile() ?? "";
        await hook("Stop", sessionOf(context), { last_assistant_message: text, transcript_path: log });
    });
}
