// Reads a meeting's WebVTT file as what each speaker said.
import { asLine, escaped } from "./markdown.ts";

/** Zoom writes a name and a colon before the words. */
const NAMED = /^(.{1,80}?): (.*)$/;
const ENTITIES: Record<string, string> = {
    amp: "&",
    lt: "<",
    gt: ">",
    quot: '"',
    apos: "'",
    nbsp: " ",
    lrm: "",
    rlm: "",
};

interface Cue {
    speaker: string;
    text: string;
}

function plain(written: string): string {
    const text = written
        .replace(/<[a-z\d/][^<>]*>/gi, "")
        .replace(/&(#x?)?(\w+);/g, (whole, prefix?: string, name?: string) => {
            if (!prefix) return ENTITIES[name ?? ""] ?? whole;
            const code = parseInt(name ?? "", prefix === "#" ? 10 : 16);
            return code >= 32 && code <= 0x10ffff ? String.fromCodePoint(code) : whole;
        });
    return text.replace(/\s+/g, " ").trim();
}

function cuesOf(file: string): Cue[] {
    const cues = [];
    for (const block of file.replace(/\r\n?/g, "\n").split(/\n\s*\n/)) {
        if (/^NOTE\b/.test(block)) continue;
        for (const payload of block.split(/^.*-->.*$/m).slice(1)) {
            // Teams names a speaker in a tag, as the standard does.
            for (const voice of payload.split(/(?=<v[\s.])/))
                cues.push({ speaker: plain(/^<v[^\s>]*\s([^>]*)>/.exec(voice)?.[1] ?? ""), text: plain(voice) });
        }
    }
    return cues.filter(({ text }) => text);
}

export function captionsAsMarkdown(file: string): string {
    if (!file.trimStart().startsWith("WEBVTT")) throw new Error("It does not start with WEBVTT.");
    const cues = cuesOf(file);
    const hasNames = 2 * cues.filter(({ speaker, text }) => !speaker && NAMED.test(text)).length > cues.length;
    const turns: Cue[] = [];
    for (const cue of cues) {
        const [, speaker = cue.speaker, text = cue.text] = (hasNames && !cue.speaker && NAMED.exec(cue.text)) || [];
        const last = turns.at(-1);
        if (last?.speaker === speaker) last.text += ` ${text}`;
        else turns.push({ speaker, text });
    }
    return `${turns.map(({ speaker, text }) => asLine(escaped(speaker ? `${speaker}: ${text}` : text))).join("\n\n")}\n`;
}
