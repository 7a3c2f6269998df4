import type { FullMemory } from "../api/types.ts";
import { hasOwnLabel } from "../graph/model.ts";
import { MemoryBadges } from "../ui/badges.tsx";
import { formatDate, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { href, toMemory } from "../ui/route.ts";
import { Table } from "../ui/Table.tsx";
import { Writer } from "../ui/Writer.tsx";
import { useWorkspace } from "../workspace.ts";
import { NoteMenu } from "./NoteMenu.tsx";

interface Props {
    memories: FullMemory[];
    /** The one in the inspector. */
    opened?: string;
    selected?: string[];
    /** Absent where none can be selected. */
    onSelect?: (ids: string[]) => void;
}

export function MemoryTable({ memories, opened, selected = [], onSelect }: Props) {
    const { project } = useWorkspace();
    const toggle = (id: string) =>
        onSelect?.(selected.includes(id) ? selected.filter((other) => other !== id) : [...selected, id]);
    return (
        <Table label="Notes" columns={[...(onSelect ? ["Select"] : []), "Note", "Author", "Stored", "Actions"]}>
            {memories.map((memory) => (
                <tr key={memory.id} aria-current={memory.id === opened}>
                    {onSelect && (
                        <td>
                            <input
                                type="checkbox"
                                aria-label={`Select ${shorten(memory.content, 60)}`}
                                checked={selected.includes(memory.id)}
                                onChange={() => toggle(memory.id)}
                            />
                        </td>
                    )}
                    <td class="wrap">
                        <a href={href(toMemory(memory.id))}>
                            {memory.confidence === "explicit" && hasOwnLabel(memory) && (
                                <strong>{shorten(memory.label, 80)}: </strong>
                            )}
                            <WithCode text={shorten(memory.content, 200)} />
                        </a>
                        <MemoryBadges memory={memory} withProject={!project} />
                        <small class="on-phone">
                            <Writer memory={memory} /> · {formatDate(memory.created_at ?? memory.updated_at)}
                        </small>
                    </td>
                    <td class="muted">
                        <Writer memory={memory} />
                    </td>
                    <td class="muted date">{formatDate(memory.created_at ?? memory.updated_at)}</td>
                    <td class="menu-cell">
                        <NoteMenu id={memory.id} project={memory.project} text={memory.content} />
                    </td>
                </tr>
            ))}
        </Table>
    );
}
