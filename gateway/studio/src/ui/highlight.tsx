// Marks the words of a query in a text.
import type { ComponentChildren } from "preact";

const LETTER = "[\\p{L}\\p{N}]";
const WITHOUT_SPACES = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{sc=Thai}]/u;
const STEM_MIN = 4;
const ENDING_MAX = 3;

const literally = (text: string) => text.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&");

/** Search matches stems, so a word also stands for those that end differently. */
function patternOf(word: string): string {
    const letters = Array.from(word);
    if (WITHOUT_SPACES.test(word)) return literally(word);
    const stem = letters.slice(0, Math.max(STEM_MIN, letters.length - ENDING_MAX));
    const ending = letters.length < STEM_MIN ? 0 : letters.length - stem.length + ENDING_MAX;
    return `(?<!${LETTER})${literally(stem.join(""))}${LETTER}{0,${ending}}(?!${LETTER})`;
}

export function matcherOf(words: string[]): RegExp | undefined {
    const patterns = words.filter(Boolean).map(patternOf);
    return patterns.length ? new RegExp(`(${patterns.join("|")})`, "giu") : undefined;
}

export function highlight(text: string, matcher?: RegExp): ComponentChildren {
    return matcher ? text.split(matcher).map((part, at) => (at % 2 ? <mark>{part}</mark> : part)) : text;
}

/** One line in which only code spans are markup, as in an exported page. */
export function WithCode({ text, matcher }: { text: string; matcher?: RegExp }) {
    return (
        <>
            {text
                .split(/(?<!`)`([^`\n]+)`(?!`)/)
                .map((part, at) => (at % 2 ? <code>{highlight(part, matcher)}</code> : highlight(part, matcher)))}
        </>
    );
}
