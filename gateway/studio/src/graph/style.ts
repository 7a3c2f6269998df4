import type { StylesheetJson } from "cytoscape";
import { MEMORY_TYPES } from "./model.ts";

/** The canvas cannot use CSS variables, so this resolves those of the current theme. */
export function graphStyle(): StylesheetJson {
    const computed = getComputedStyle(document.body);
    const color = (name: string) => computed.getPropertyValue(`--${name}`).trim();
    const line = (name: string) => ({ "line-color": color(name), "target-arrow-color": color(name) });
    const text = {
        "font-family": computed.fontFamily,
        "text-outline-color": color("canvas"),
        "text-outline-width": 2.5,
        "min-zoomed-font-size": 6,
    };
    return [
        {
            selector: "node",
            style: {
                ...text,
                width: "data(size)",
                height: "data(size)",
                label: "data(label)",
                color: color("text"),
                "font-size": 12.5,
                "line-height": 1.15,
                "text-valign": "bottom",
                "text-margin-y": 5,
                "text-wrap": "wrap",
                "text-max-width": "124px",
                "overlay-opacity": 0,
            },
        },
        ...Object.keys(MEMORY_TYPES).map((type) => ({
            selector: `node[type = "${type}"]`,
            style: { "background-color": color(type), "border-color": color(type) },
        })),
        {
            selector: "node.closed",
            style: { "background-color": color("canvas"), "border-width": 2, color: color("muted") },
        },
        {
            selector: "node.current",
            style: { "outline-color": color("focus"), "outline-width": 3, "outline-offset": 3, "font-weight": "bold" },
        },
        {
            selector: "edge",
            style: {
                ...text,
                ...line("link"),
                width: 1.3,
                color: color("muted"),
                "font-size": 11,
                "text-rotation": "autorotate",
                "curve-style": "bezier",
                "target-arrow-shape": "triangle",
                "arrow-scale": 0.85,
                "target-distance-from-node": 3,
                "overlay-opacity": 0,
            },
        },
        {
            selector: "node.hub",
            style: {
                shape: "round-rectangle",
                "background-color": color("control"),
                color: color("muted"),
                "font-size": 11,
            },
        },
        { selector: "edge.join", style: { "line-style": "dotted", "target-arrow-shape": "none" } },
        { selector: "edge.explicit", style: { width: 2.4 } },
        { selector: "edge.weak", style: { "line-style": "dashed", "line-opacity": 0.6 } },
        { selector: "edge.near", style: line("focus") },
        { selector: "edge.conflict", style: line("danger") },
        { selector: "edge.hover[label]", style: { label: "data(label)" } },
        { selector: "edge.current", style: { ...line("focus"), width: 3 } },
    ];
}
