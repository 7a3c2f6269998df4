import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon } from "../ui/Icon.tsx";
import { navigate, toSearch } from "../ui/route.ts";
import { useShortcut } from "../ui/shortcut.ts";

export function SearchBox({ query, page = "graph", autofocus }: { query: string; page?: string; autofocus?: boolean }) {
    const input = useRef<HTMLInputElement>(null);
    const [text, setText] = useState(query);
    // A deferred effect could overwrite what the user has typed since the render.
    useLayoutEffect(() => setText(query), [query]);
    useLayoutEffect(() => {
        if (autofocus && !input.current?.value) input.current?.focus();
    }, [autofocus]);
    useShortcut("/", () => input.current?.select());
    const submit = (q: string) => navigate({ ...toSearch(q.trim()), page });
    return (
        <form
            role="search"
            class="search"
            onSubmit={(event) => {
                event.preventDefault();
                submit(text);
            }}
        >
            <Icon name="search" />
            <input
                ref={input}
                type="search"
                aria-label="Search memories"
                aria-keyshortcuts="/"
                placeholder="Ask or search"
                value={text}
                onInput={({ currentTarget: { value } }) => {
                    setText(value);
                    if (!value && query) submit("");
                }}
                onKeyDown={(event) => {
                    if (event.key !== "ArrowDown") return;
                    event.preventDefault();
                    document.querySelector<HTMLElement>(".result")?.focus();
                }}
            />
        </form>
    );
}
