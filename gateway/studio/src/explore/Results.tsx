// The list beside the graph. It reaches every visible memory by keyboard.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Memory, MemoryHit, TurnHit } from "../api/types.ts";
import { hasOwnLabel, titleOf, type Graph } from "../graph/model.ts";
import { Conversation } from "../inspector/Conversation.tsx";
import { MemoryBadges } from "../ui/badges.tsx";
import { capitalize, formatDate, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { href, toMemory } from "../ui/route.ts";
import { idOf, type View } from "./load.ts";

export function Results({
    view: { hits = [], query = "" },
    visible,
    selected,
}: {
    view: View;
    visible: Graph;
    selected?: string;
}) {
    const [opened, setOpened] = useState<TurnHit>();
    const listed = new Set(hits.map(idOf));
    // The list is one tab stop; the arrow keys move within it.
    const first = hits[0] ? idOf(hits[0]) : visible.memories[0]?.id;
    const tabIndex = (id: string) => (id === first ? 0 : -1);
    const memoryRow = (memory: Memory, reason?: ComponentChildren) => (
        <li key={memory.id}>
            <a
                class="result"
                href={href(toMemory(memory.id))}
                aria-current={memory.id === selected}
                tabIndex={tabIndex(memory.id)}
            >
                {hasOwnLabel(memory) && <strong>{memory.label}</strong>}
                <span class="excerpt">
                    <WithCode text={memory.content} />
                </span>
                <MemoryBadges memory={memory} />
                {reason && <span class="reason">{reason}</span>}
            </a>
        </li>
    );
    const turnRow = (turn: TurnHit) => (
        <li key={turn.turn_id}>
            <button type="button" class="result" tabIndex={tabIndex(turn.turn_id)} onClick={() => setOpened(turn)}>
                <span class="excerpt">{turn.text}</span>
                <span class="badges">
                    <span class="type spoken">{turn.role} turn</span>
                    {(turn.superseded ?? turn.possibly_outdated) && (
                        <span class="badge">{turn.superseded ? "outdated" : "possibly outdated"}</span>
                    )}
                    <span class="project">{formatDate(turn.observed_at)}</span>
                </span>
                <span class="reason">{reasonFor(turn, query, visible)}</span>
            </button>
        </li>
    );
    return (
        <>
            <ul class="results" aria-label="Results" onKeyDown={moveFocus}>
                {hits.map((hit) =>
                    "memory" in hit ? memoryRow(hit.memory, reasonFor(hit.memory, query, visible)) : turnRow(hit.turn),
                )}
                {visible.memories
                    .filter((memory) => !listed.has(memory.id))
                    .map((memory) => memoryRow(memory, hits.length > 0 && "Added to the graph"))}
            </ul>
            {opened && (
                <Conversation
                    turn={{ ...opened, transcript_id: opened.turn_id }}
                    spans={[]}
                    onClose={() => setOpened(undefined)}
                />
            )}
        </>
    );
}

function reasonFor(hit: MemoryHit | TurnHit, query: string, graph: Graph): string {
    // The gateway reports word stems.
    const asTyped = (stem: string) =>
        query.split(/[^\p{L}\p{N}]+/u).find((word) => word.toLowerCase().startsWith(stem.replace(/(?<=..)i$/, ""))) ??
        stem;
    const { matched_words, matched_alias, dense, path } = hit.explain ?? {};
    const link = graph.links.find(({ id }) => id === path?.at(-1));
    const via = graph.memories.find(
        ({ id }) => id !== ("id" in hit && hit.id) && (id === link?.source_id || id === link?.target_id),
    );
    const reasons = [
        "support" in hit && hit.support && (via ? `linked to “${shorten(titleOf(via), 40)}”` : "linked to a result"),
        matched_words?.length && `matches ${matched_words.map((stem) => `“${asTyped(stem)}”`).join(", ")}`,
        "turn_ids" in hit && !matched_words?.length && "ranked with its source turn",
        matched_alias && `also worded “${shorten(matched_alias, 40)}”`,
        dense && dense > 0 && `similarity\u00a0${dense.toFixed(2)}`,
        "learned_later" in hit && hit.learned_later && "learned later",
        hit.outside_period && "outside the period",
    ];
    const isSource = "node_ids" in hit && graph.memories.some(({ id }) => hit.node_ids?.includes(id));
    return capitalize(
        reasons.filter(Boolean).join(" · ") ||
            (isSource ? "source of a matching memory" : "near a match in its conversation"),
    );
}

function moveFocus(event: KeyboardEvent): void {
    if (event.key !== "ArrowDown" && event.key !== "ArrowUp") return;
    event.preventDefault();
    const row = (event.target as Element).closest("li");
    const next = event.key === "ArrowDown" ? row?.nextElementSibling : row?.previousElementSibling;
    next?.querySelector<HTMLElement>(".result")?.focus();
}
