import { spawn } from "node:child_process";

const COMMAND = "";
/** Well above the command's own timeout. */
const TIMEOUT_MS = 15_000;

export interface Session {
    id: string;
    cwd: string;
    /** A program, not a person, writes the prompts. */
    headless: boolean;
    /** Shows a notice to the user, and not to the model. */
    notify(text: string): void;
}

interface Output {
    systemMessage?: string;
    hookSpecificOutput?: { additionalContext?: string };
}

/** Passes an event to `waggle agent-hook`, and returns the context for the model. It never fails. */
export async function hook(event: string, session: Session, fields: Record<string, unknown> = {}): Promise<string> {
    let context = "";
    try {
        const child = spawn("/bin/sh", ["-c", COMMAND], { stdio: ["pipe", "pipe", "ignore"], timeout: TIMEOUT_MS });
        child.on("error", () => undefined);
        child.stdin.on("error", () => undefined);
        child.stdin.end(JSON.stringify({ hook_event_name: event, session_id: session.id, cwd: session.cwd, headless: session.headless, ...fields }));
        const chunks: Buffer[] = [];
        for await (const chunk of child.stdout) chunks.push(chunk as Buffer);
        const output = JSON.parse(Buffer.concat(chunks).toString()) as Output;
        context = output.hookSpecificOutput?.additionalContext ?? "";
        if (output.systemMessage) session.notify(output.systemMessage);
    } catch {
        // The agent goes on with what has arrived.
    }
    return context;
}
