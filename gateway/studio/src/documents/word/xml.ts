// Reads the parts of a Word file by local names.

export const elementsIn = (node: Node | undefined) =>
    Array.from(node?.childNodes ?? []).filter((child): child is Element => child.nodeType === child.ELEMENT_NODE);

/** The first element along a path of children. */
export function find(node: Node | undefined, ...path: string[]): Element | undefined {
    let found = node as Element | undefined;
    for (const name of path) found = elementsIn(found).find((child) => child.localName === name);
    return found;
}

export const descendants = (node: Element | undefined, name: string) =>
    Array.from(node?.getElementsByTagNameNS("*", name) ?? []);

export function ancestor(node: Node, name: string): Element | undefined {
    let outer = node.parentNode as Element | null;
    while (outer && outer.localName !== name) outer = outer.parentNode as Element | null;
    return outer ?? undefined;
}

export const valueOf = (node: Element | undefined, name = "val") =>
    Array.from(node?.attributes ?? []).find((attribute) => attribute.localName === name)?.value;

/** Such an element is on unless its value says otherwise. */
export const isOn = (node: Element | undefined) => !!node && !["0", "false", "off"].includes(valueOf(node) ?? "");

export const wordsOf = (node: Element) =>
    descendants(node, "t")
        .map((text) => text.textContent)
        .join("");

/** A new element in the namespace of `beside`. */
export function create(beside: Element, name: string, content: Node | string): Element {
    const element = beside.ownerDocument.createElementNS(beside.namespaceURI, `${beside.prefix ?? "w"}:${name}`);
    element.appendChild(typeof content === "string" ? beside.ownerDocument.createTextNode(content) : content);
    return element;
}

export const createRun = (beside: Element, text: string) => create(beside, "r", create(beside, "t", text));

export const remove = (node: Node) => node.parentNode?.removeChild(node);

/** A longer chain of styles is a loop. */
const ANCESTORS_MAX = 64;

export class Styles {
    private readonly byId: Map<string | undefined, Element>;

    constructor(part: Element | undefined) {
        this.byId = new Map(
            elementsIn(part)
                .filter((style) => valueOf(style, "styleId"))
                .map((style) => [valueOf(style, "styleId"), style]),
        );
    }

    /** The property of the style that `reference` names, or of the nearest one on which that is based. */
    property(reference: Element | undefined, ...path: string[]): Element | undefined {
        let style = this.byId.get(valueOf(reference));
        for (let step = 0; style && step < ANCESTORS_MAX; step++) {
            const found = find(style, ...path);
            if (found) return found;
            style = this.byId.get(valueOf(find(style, "basedOn")));
        }
        return undefined;
    }
}
