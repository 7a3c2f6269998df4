// A section's label has its file and headings, and its content starts with that label.

interface Labelled {
    label: string;
    content: string;
}

export const headingsOf = (section?: Labelled) => section?.label.split(" › ").slice(1) ?? [];

export const bodyOf = ({ label, content }: Labelled) =>
    content.startsWith(`${label}\n`) ? content.slice(label.length + 1) : content;

export const pathOf = ({ label }: Labelled) => label.split(" › ")[0] ?? "";

/** As wikis name a heading after the `#` of a link. */
export const anchorOf = (heading: string) =>
    heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N}\s_-]/gu, "")
        .trim()
        .replace(/\s/g, "-");
