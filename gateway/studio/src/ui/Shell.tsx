import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { capitalize } from "./format.ts";
import { IconButton } from "./Icon.tsx";
import { href } from "./route.ts";
import { toggleTheme } from "./theme.ts";

interface Page {
    id: string;
    title: string;
    count?: number;
}

interface Props {
    /** The first page is the default. */
    pages: Page[];
    /** Those in the menu. */
    more?: Page[];
    page: string;
    controls?: ComponentChildren;
    warnings?: string[];
    signOut: () => void;
    children: ComponentChildren;
}

export function Shell({ pages, more = [], page, controls, warnings, signOut, children }: Props) {
    const menu = useRef<HTMLDetailsElement>(null);
    useEffect(() => {
        const close = (event: Event) => {
            const stays =
                event instanceof KeyboardEvent
                    ? event.key !== "Escape"
                    : event.target instanceof Element && event.target.closest("nav summary");
            if (!stays) menu.current?.removeAttribute("open");
        };
        addEventListener("click", close);
        addEventListener("keydown", close);
        return () => {
            removeEventListener("click", close);
            removeEventListener("keydown", close);
        };
    }, []);
    const link = ({ id, title, count }: Page) => (
        <a key={id} href={href({ page: id })} aria-current={id === page ? "page" : undefined}>
            {title}
            {count ? <span class="count">{count}</span> : null}
        </a>
    );
    const waiting = more.reduce((sum, { count = 0 }) => sum + count, 0);
    return (
        <div class="shell">
            <header>
                <span class="brand">
                    <img src="icon.svg" alt="" width={24} height={24} />
                    <span>Graph Studio</span>
                </span>
                <nav aria-label="Pages">
                    {pages.map(link)}
                    {more.length > 0 && (
                        <details class="menu" ref={menu}>
                            <summary aria-current={more.some(({ id }) => id === page)}>
                                More{waiting ? <span class="count">{waiting}</span> : null}
                            </summary>
                            <div class="card">{more.map(link)}</div>
                        </details>
                    )}
                </nav>
                <div class="row">
                    {controls}
                    <IconButton icon="theme" label="Switch theme" onClick={toggleTheme} />
                    <button type="button" class="quiet" onClick={signOut}>
                        Sign out
                    </button>
                </div>
                {warnings?.map((warning) => (
                    <p key={warning} class="notice" role="note">
                        {capitalize(warning)}
                    </p>
                ))}
            </header>
            {children}
        </div>
    );
}
