// Turns a caller's values into those of a request.
import { createHash } from "node:crypto";
import { roleOf, textOf, type Content } from "./content.js";
import { InvalidRequestError } from "./errors.js";
import type { Details, Filters, Metadata } from "./types.js";

const QUERY_BYTES_MAX = 8192;
const LABEL_CHARS_MAX = 80;
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?$/i;

/** Project names ignore case and allow few characters, so other user IDs are hashed, as `waggle import` does it. */
export function userProject(project: string | undefined, userId: unknown): string {
    // An entry of `users()` may have a hash already. The same text from elsewhere is another user's ID.
    if (typeof userId === "object" && userId && "id" in userId && "project" in userId) {
        const listed = `${project?.trim() ?? ""}/users/${String(userId.id)}`;
        if (String(userId.project).toLowerCase() === listed.toLowerCase()) return listed;
    }
    const id = idOf(userId, "userId");
    if (!id || !project?.trim())
        throw new TypeError("userId must be a non-empty string or an integer, and needs a project");
    warnOfSharedNamespace(project.trim());
    return `${project.trim()}/users/${/^[a-z0-9_-]{1,48}$/.test(id) ? id : `h.${digest(id)}`}`;
}

let hasWarned = false;

/** It is no error, because programs for release 0.1 use such names. */
function warnOfSharedNamespace(project: string): void {
    const segments = project.split("/");
    const isPath = segments.length <= 6 && segments.every((segment) => /^(?!\.\.?$)[\p{L}\p{N}_.-]+$/u.test(segment));
    if (isPath || hasWarned) return;
    hasWarned = true;
    console.warn(
        `waggle-agent: the users of the project ${JSON.stringify(project)} share the namespace "default", so they ` +
            `cannot have separate permissions or quotas; name a new project with letters, digits, "-", "_" and "."`,
    );
}

/** An ID as text; "" if there is none. An unsafe integer may have been rounded to another user's. */
export function idOf(value: unknown, name: string): string {
    if (value == null) return "";
    if (typeof value === "string") return value;
    if (typeof value === "bigint" || (typeof value === "number" && Number.isSafeInteger(value))) return String(value);
    throw new TypeError(`${name} must be a string, a safe integer or a bigint`);
}

export function namesOf(value: unknown, name: string): string[] | undefined {
    if (value == null) return undefined;
    if (typeof value === "string") return value ? [value] : [];
    const names: unknown = value instanceof Set ? Array.from(value) : value;
    if (Array.isArray(names) && names.every((one) => typeof one === "string")) return names;
    throw new TypeError(`${name} must be a string or an array of strings`);
}

/** In a filter, a dropped `undefined` would match more than the caller meant. */
export function metadataOf(metadata: unknown, { isFilter = false, name = "metadata" } = {}): Metadata | undefined {
    if (metadata == null) return undefined;
    if (typeof metadata !== "object" || Symbol.iterator in metadata)
        throw new TypeError(`${name} must be a plain object`);
    const checked = (key: string, value: unknown) => {
        const isLost = value instanceof Map || value instanceof Set || ["function", "symbol"].includes(typeof value);
        if (isLost || (typeof value === "number" && !Number.isFinite(value)) || (isFilter && value === undefined)) {
            throw new TypeError(`${JSON.stringify(key)} has none`);
        }
        return value;
    };
    try {
        return JSON.parse(JSON.stringify(metadata, checked)) as Metadata;
    } catch (cause) {
        throw new TypeError(`${name} must hold JSON values: ${(cause as Error).message}`, { cause });
    }
}

/** What a search and a list ask of a memory. */
export function filtersOf({ tags, metadata, filters }: Filters) {
    return {
        tags: namesOf(tags, "tags"),
        metadata: metadataOf(metadata, { isFilter: true }),
        filters: metadataOf(filters, { isFilter: true, name: "filters" }),
    };
}

/** RFC 3339. A Date or a time without an offset is local, and a date starts at midnight UTC. */
export function timeOf(value: unknown, name: string): string | undefined {
    if (value == null) return undefined;
    if (value instanceof Date && !Number.isNaN(value.getTime())) return localTime(value);
    const [text, day, minutes, seconds = ":00", offset] = (typeof value === "string" && ISO_TIME.exec(value)) || [];
    // Date reads 30 February as a day in March.
    if (!text || !day || Number.isNaN(Date.parse(text)) || !new Date(day).toISOString().startsWith(day)) {
        throw new TypeError(`${name} must be a Date or a time such as 2026-07-28T09:30:00+02:00`);
    }
    if (!minutes) return `${day}T00:00:00Z`;
    return offset ? `${day}T${minutes}${seconds}${offset}` : localTime(new Date(text));
}

export function localTime(time: Date): string {
    const offsetMs = -60_000 * Math.round(time.getTimezoneOffset());
    const offset = (offsetMs < 0 ? "-" : "+") + new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
    return new Date(time.getTime() + offsetMs).toISOString().replace("Z", offset);
}

/** The fields of a memory that is stored or changed. */
export function fieldsOf(content: Content, { tags, metadata, saidAt, expiresAt }: Details) {
    const text = content == null ? undefined : textOf(content, "content");
    if (text?.trim() === "") throw new InvalidRequestError("content has no text", "validation_failed");
    return {
        label: text && labelOf(text),
        content: text,
        tags: namesOf(tags, "tags"),
        metadata: metadataOf(metadata),
        valid_from: timeOf(saidAt, "saidAt"),
        valid_to: timeOf(expiresAt, "expiresAt"),
    };
}

export function labelOf(content: string): string {
    const start = content
        .trim()
        .replace(/\s+/g, " ")
        .slice(0, 2 * LABEL_CHARS_MAX);
    return Array.from(start).slice(0, LABEL_CHARS_MAX).join("");
}

/** Of a conversation, the query is the last thing that the user said. */
export function queryOf(query: Content): string {
    const isSaid = (message: unknown) => roleOf(message) === "user" && textOf(message, "query");
    const text = textOf(Array.isArray(query) && query.some(roleOf) ? query.findLast(isSaid) : query, "query");
    return new TextDecoder().decode(Buffer.from(text.trim()).subarray(0, QUERY_BYTES_MAX), { stream: true });
}

export function digest(text: string): string {
    return createHash("sha256").update(text).digest("hex").slice(0, 32);
}
