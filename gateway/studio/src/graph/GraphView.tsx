import cytoscape, { type Core, type ElementDefinition, type EventObjectNode } from "cytoscape";
import { useLayoutEffect, useRef } from "preact/hooks";
import { count, countMemories, formatDate, shorten, words } from "../ui/format.ts";
import { IconButton } from "../ui/Icon.tsx";
import { THEME_EVENT } from "../ui/theme.ts";
import { layout, type Point } from "./layout.ts";
import { typeOf, hubsOf, isOpenConflict, titleOf, type Graph, type Hub } from "./model.ts";
import { graphStyle } from "./style.ts";

interface Props {
    /** Everything that is loaded. All of it is laid out, so that a filter does not move memories. */
    graph: Graph;
    visible: Graph;
    /** The ID of a memory or link. */
    selected?: string;
    onSelectMemory: (id?: string) => void;
    onSelectLink: (id: string) => void;
    onSelectConversation?: (session: string, project?: string) => void;
    onExpand: (id: string) => void;
}

const FIT_ZOOM_MAX = 1.05;

export function GraphView(props: Props) {
    const { graph, visible, selected } = props;
    const container = useRef<HTMLDivElement>(null);
    const core = useRef<Core | undefined>(undefined);
    const positions = useRef(new Map<string, Point>());
    /** The view follows the graph until the user pans or zooms. */
    const autoFit = useRef(true);
    const handlers = useRef(props);
    handlers.current = props;

    useLayoutEffect(() => {
        const element = container.current;
        if (!element) return;
        const cy = cytoscape({
            container: element,
            style: graphStyle(),
            minZoom: 0.1,
            maxZoom: 3,
            autounselectify: true,
            boxSelectionEnabled: false,
        });
        core.current = cy;
        cy.on("tap", (event) => {
            if (event.target === cy) handlers.current.onSelectMemory();
        });
        cy.on("onetap", "node[type]", (event: EventObjectNode) => handlers.current.onSelectMemory(event.target.id()));
        cy.on("dbltap", "node[type]", (event: EventObjectNode) => handlers.current.onExpand(event.target.id()));
        cy.on("tap", "edge[label]", (event: EventObjectNode) => handlers.current.onSelectLink(event.target.id()));
        cy.on("tap", "node.hub", ({ target }: EventObjectNode) => {
            const { session, project } = target.data() as Hub;
            handlers.current.onSelectConversation?.(session, project);
        });
        cy.on("dragfree", "node", ({ target }: EventObjectNode) => {
            positions.current.set(target.id(), { ...target.position() });
        });
        cy.on("mouseover mouseout", "*", ({ type, target }: EventObjectNode) => {
            target.toggleClass("hover", type === "mouseover");
            element.classList.toggle("pointing", type === "mouseover");
        });
        cy.on("dragpan scrollzoom pinchzoom", () => (autoFit.current = false));
        const restyle = () => cy.style(graphStyle());
        addEventListener(THEME_EVENT, restyle);
        const observer = new ResizeObserver(() => {
            cy.resize();
            if (autoFit.current) fit(cy);
        });
        observer.observe(element);
        return () => {
            observer.disconnect();
            removeEventListener(THEME_EVENT, restyle);
            cy.destroy();
        };
    }, []);

    // Layout effects, so that the drawing never lags behind the list and its own label.
    useLayoutEffect(() => {
        const cy = core.current;
        if (!cy) return;
        const grew = visible.memories.some(({ id }) => !cy.hasElementWithId(id));
        positions.current = layout(graph, positions.current, cy.width() / Math.max(cy.height(), 1));
        cy.batch(() => {
            cy.elements().remove();
            cy.add([...elements(visible, positions.current), ...conversations(graph, visible, positions.current)]);
        });
        if (grew && autoFit.current) fit(cy);
    }, [graph, visible]);

    useLayoutEffect(() => {
        const cy = core.current;
        if (!cy) return;
        cy.elements().removeClass("current near");
        const element = cy.getElementById(selected ?? "").addClass("current");
        element.connectedEdges().addClass("near");
        const box = element.renderedBoundingBox();
        const isOutside = box.x2 < 0 || box.y2 < 0 || box.x1 > cy.width() || box.y1 > cy.height();
        if (element.nonempty() && isOutside) cy.center(element);
    }, [graph, visible, selected]);

    const zoom = (factor: number) => {
        const cy = core.current;
        autoFit.current = false;
        cy?.zoom({ level: cy.zoom() * factor, renderedPosition: { x: cy.width() / 2, y: cy.height() / 2 } });
    };
    const refit = () => {
        autoFit.current = true;
        if (core.current) fit(core.current);
    };

    return (
        <div class="graph">
            <div
                ref={container}
                class="canvas"
                role="img"
                aria-label={`Graph of ${countMemories(visible.memories.length)} and ${count(visible.links.length, "link")}`}
            />
            <div class="zoom">
                <IconButton icon="plus" label="Zoom in" onClick={() => zoom(1.3)} />
                <IconButton icon="minus" label="Zoom out" onClick={() => zoom(1 / 1.3)} />
                <IconButton icon="fit" label="Fit to view" onClick={refit} />
            </div>
            <ul class="legend" aria-label="Link styles">
                {["explicit", "inferred", "weak", "conflict", "conversation"].map((kind) => (
                    <li key={kind} class={kind}>
                        {kind}
                    </li>
                ))}
            </ul>
        </div>
    );
}

function fit(cy: Core): void {
    cy.fit(undefined, 36);
    if (cy.zoom() > FIT_ZOOM_MAX) cy.zoom(FIT_ZOOM_MAX).center();
}

function elements({ memories, links }: Graph, positions: Map<string, Point>): ElementDefinition[] {
    const degrees = new Map<string, number>();
    for (const id of links.flatMap((link) => [link.source_id, link.target_id]))
        degrees.set(id, (degrees.get(id) ?? 0) + 1);
    const nodes = memories.map((memory) => ({
        data: {
            id: memory.id,
            label: shorten(titleOf(memory), 40),
            type: typeOf(memory),
            size: Math.min(14 + 4 * Math.sqrt(degrees.get(memory.id) ?? 0), 34),
        },
        position: { x: 0, y: 0, ...positions.get(memory.id) },
        classes: (memory.state ?? "current") === "current" ? [] : ["closed"],
    }));
    const edges = links.map((link) => ({
        data: { id: link.id, source: link.source_id, target: link.target_id, label: words(link.relationship) },
        classes: isOpenConflict(link) ? [link.confidence, "conflict"] : [link.confidence],
    }));
    return [...nodes, ...edges];
}

function conversations(graph: Graph, visible: Graph, positions: Map<string, Point>): ElementDefinition[] {
    const shown = new Set(visible.memories.map(({ id }) => id));
    return hubsOf(graph).flatMap(({ id, session, project, members }) => {
        const [first, ...others] = members.filter((member) => shown.has(member.id));
        if (!first || !others.length) return [];
        const label = `Conversation, ${formatDate(first.valid_from ?? first.updated_at)}`;
        const hub = {
            data: { id, session, project, label, size: 16 },
            position: { x: 0, y: 0, ...positions.get(id) },
            classes: "hub",
        };
        return [
            hub,
            ...[first, ...others].map((member) => ({ data: { source: id, target: member.id }, classes: "join" })),
        ];
    });
}
