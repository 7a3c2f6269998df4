// Finds the page that a link between two pages of a source means.

/** A site's generator drops the extension, and serves a folder's index under the folder's name. */
const withoutEnding = (path: string) =>
    path
        .toLowerCase()
        .replace(/\.(md|markdown|mdx|rst|adoc|html?)$/, "")
        .replace(/(^|\/)(index|readme)$|\/$/, "");

export function decoded(path: string): string {
    try {
        return decodeURIComponent(path);
    } catch {
        return path;
    }
}

/** `from` is the path of the page that has the link, and `paths` are those of its source. */
export function linkedPath(address: string, from: string, paths: string[]): string | undefined {
    const base = `https://source.invalid/${from.split("/").map(encodeURIComponent).join("/")}`;
    if (!URL.canParse(address, base)) return undefined;
    const url = new URL(address, base);
    if (url.hostname !== "source.invalid") return undefined;
    const wanted = decoded(url.pathname.slice(1));
    return paths.find((path) => path === wanted) ?? paths.find((path) => withoutEnding(path) === withoutEnding(wanted));
}
