import type { FullMemory } from "../api/types.ts";
import { useWorkspace } from "../workspace.ts";
import { Author } from "./Author.tsx";

/** Whoever worded a note last. */
export function Writer({ memory }: { memory: FullMemory }) {
    const reader = useWorkspace().author;
    if (memory.written_by) return <Author id={memory.written_by} />;
    // The gateway leaves out the reader's name, but also that of a model or of another site's writer.
    const isReaders = memory.version !== 1 && !memory.written_as && !memory.origin_site;
    if (isReaders) return <Author id={reader} />;
    return memory.author ? <Author id={memory.author} person={memory.person} /> : null;
}
