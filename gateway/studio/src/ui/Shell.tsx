// The frame of every page: a sidebar, which a narrow screen opens with a button.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { capitalize } from "./format.ts";
import { Icon, IconButton } from "./Icon.tsx";
import { href, toPage } from "./route.ts";
import { useShortcut } from "./shortcut.ts";
import { toggleTheme } from "./theme.ts";

interface Page {
    id: string;
    title: string;
    count?: number;
}

interface Props {
    pages: Page[];
    /** These follow `projects`. */
    more?: Page[];
    page: string;
    projects?: ComponentChildren;
    /** Who is signed in. */
    account?: ComponentChildren;
    /** Stands above the page. */
    controls?: ComponentChildren;
    warnings?: string[];
    signOut: () => void;
    children: ComponentChildren;
}

function skipToPage(): void {
    const main = document.querySelector("main");
    main?.setAttribute("tabindex", "-1");
    main?.focus();
}

export function Shell({ pages, more = [], page, projects, account, controls, warnings, signOut, children }: Props) {
    const [isOpen, setOpen] = useState(false);
    const opener = useRef<HTMLButtonElement>(null);
    const close = () => {
        setOpen(false);
        opener.current?.focus();
    };
    useShortcut("Escape", isOpen && close);
    useEffect(() => {
        const follow = () => setOpen(false);
        addEventListener("hashchange", follow);
        return () => removeEventListener("hashchange", follow);
    }, []);
    const link = ({ id, title, count }: Page) => (
        <a key={id} href={href(toPage(id))} aria-current={id === page ? "page" : undefined}>
            {title}
            {count ? <span class="count">{count}</span> : null}
        </a>
    );
    return (
        <div class="shell" data-open={isOpen}>
            <button type="button" class="skip" onClick={skipToPage}>
                Skip to the page
            </button>
            <header class="sidebar">
                <div class="row between">
                    <span class="brand">
                        <img src="icon.svg" alt="" width={24} height={24} />
                        Waggle
                    </span>
                    <button
                        ref={opener}
                        type="button"
                        class="quiet opener"
                        aria-expanded={isOpen}
                        onClick={() => setOpen(!isOpen)}
                    >
                        <Icon name={isOpen ? "close" : "menu"} /> Menu
                    </button>
                </div>
                <nav
                    aria-label="Pages"
                    onClick={({ target }) => target instanceof Element && target.closest("a") && setOpen(false)}
                >
                    <div>{pages.map(link)}</div>
                    {projects}
                    <div>{more.map(link)}</div>
                </nav>
                <div class="account">
                    <div class="row">{account}</div>
                    <div class="row between">
                        <button type="button" class="quiet" onClick={signOut}>
                            Sign out
                        </button>
                        <IconButton icon="theme" label="Switch theme" onClick={toggleTheme} />
                    </div>
                </div>
            </header>
            <div class="content">
                {warnings?.map((warning) => (
                    <p key={warning} class="notice" role="note">
                        {capitalize(warning)}
                    </p>
                ))}
                {controls && <div class="row controls">{controls}</div>}
                {children}
            </div>
        </div>
    );
}
