import {
    forceCollide,
    forceLink,
    forceManyBody,
    forceSimulation,
    forceX,
    forceY,
    type SimulationNodeDatum,
} from "d3-force";
import { hubsOf, type Graph } from "./model.ts";

export interface Point {
    x: number;
    y: number;
}

interface Body extends SimulationNodeDatum {
    id: string;
}

/** A memory with its label is wider than tall. The simulation uses circles, and its result is flattened. */
const FLATTEN = 0.78;
const RADIUS = 68;

/** Places the memories that have no position yet, in an area of the given width-to-height ratio. */
export function layout(graph: Graph, placed: Map<string, Point>, ratio: number): Map<string, Point> {
    const hubs = hubsOf(graph);
    const joins = hubs.flatMap(({ id, members }) => members.map((member) => ({ source_id: id, target_id: member.id })));
    const edges = [...graph.links, ...joins];
    const bodies = [...graph.memories, ...hubs].map(({ id }, index): Body => {
        const at = placed.get(id);
        if (at) return { id, fx: at.x, fy: at.y / FLATTEN };
        const link = edges.find(
            (link) =>
                (link.source_id === id && placed.has(link.target_id)) ||
                (link.target_id === id && placed.has(link.source_id)),
        );
        const near = link && (placed.get(link.source_id) ?? placed.get(link.target_id));
        return near
            ? { id, x: near.x + RADIUS * Math.cos(index), y: near.y / FLATTEN + RADIUS * Math.sin(index) }
            : { id };
    });
    if (bodies.some((body) => body.fx === undefined)) {
        const links = edges.map((link) => ({ source: link.source_id, target: link.target_id }));
        // Narrower than the area, which shrinks when the inspector opens.
        const stretch = Math.min(Math.max(Math.sqrt(ratio) * FLATTEN * 0.8, 0.5), 2);
        const simulation = forceSimulation(bodies)
            .force(
                "link",
                forceLink<Body, (typeof links)[number]>(links)
                    .id((body) => body.id)
                    .distance(RADIUS * 2.1),
            )
            .force("charge", forceManyBody().strength(-520))
            .force("x", forceX().strength(0.085 / stretch))
            .force("y", forceY().strength(0.085 * stretch))
            .stop();
        // Links untangle first: memories cannot pass each other once they collide.
        simulation.tick(120);
        simulation.force("collide", forceCollide(RADIUS).iterations(2)).alpha(0.3).tick(140);
    }
    return new Map(
        bodies.map((body) => [body.id, { x: body.fx ?? body.x ?? 0, y: (body.fy ?? body.y ?? 0) * FLATTEN }]),
    );
}
