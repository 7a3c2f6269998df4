import type { ComponentChildren } from "preact";
import { capitalize } from "./format.ts";
import { IconButton } from "./Icon.tsx";
import { href } from "./route.ts";
import { toggleTheme } from "./theme.ts";

interface Props {
    /** The first page is the default. */
    pages: { id: string; title: string; count?: number }[];
    page: string;
    controls?: ComponentChildren;
    warnings?: string[];
    signOut: () => void;
    children: ComponentChildren;
}

export function Shell({ pages, page, controls, warnings, signOut, children }: Props) {
    return (
        <div class="shell">
            <header>
                <span class="brand">
                    <img src="icon.svg" alt="" width={24} height={24} />
                    Graph Studio
                </span>
                <nav aria-label="Pages">
                    {pages.map(({ id, title, count }) => (
                        <a key={id} href={href({ page: id })} aria-current={id === page ? "page" : undefined}>
                            {title}
                            {count ? <span class="count">{count}</span> : null}
                        </a>
                    ))}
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
