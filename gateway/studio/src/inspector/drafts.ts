// What somebody is typing. It is kept in the tab, because an expired sign-in leaves the page for the provider's.
import { useEffect } from "preact/hooks";
import type { FullMemory, MemoryType } from "../api/types.ts";
import { useWorkspace } from "../workspace.ts";

const KEY = "waggle-draft";

export type Unsaved =
    | { memory: FullMemory; edits: Record<string, string> }
    | { created: { content: string; label: string; type: MemoryType; project: string; tags: string } }
    | { project: string; content: string; isNote?: boolean; choices: LineChoices };

export interface LineChoices {
    kind: "rule" | "trap" | "decision" | "note";
    everywhere: boolean;
}

export const dropUnsaved = () => sessionStorage.removeItem(KEY);

/** Somebody else may have signed in meanwhile, and must not see it. */
export function unsavedOf(author: string): Unsaved | undefined {
    const kept = JSON.parse(sessionStorage.getItem(KEY) ?? "null") as { author: string; unsaved: Unsaved } | null;
    return kept?.author === author ? kept.unsaved : undefined;
}

/** Returns a function that closes the dialog, and drops what was kept. */
export function useKept(unsaved: Unsaved | undefined, onClose: () => void): () => void {
    const { author } = useWorkspace();
    const text = unsaved && JSON.stringify({ author, unsaved });
    useEffect(() => {
        if (text) sessionStorage.setItem(KEY, text);
        else dropUnsaved();
    }, [text]);
    return () => {
        dropUnsaved();
        onClose();
    };
}
