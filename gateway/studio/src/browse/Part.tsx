// One kind of a project's contents.
import type { ComponentChildren } from "preact";

/** A list's first entries, and the address of all. */
export interface Preview {
    limit: number;
    all: string;
}

export function Part({
    title,
    actions,
    children,
}: {
    title: string;
    actions?: ComponentChildren;
    children: ComponentChildren;
}) {
    return (
        <section class="stack part" aria-label={title}>
            <div class="row">
                <h2>{title}</h2>
                {actions}
            </div>
            {children}
        </section>
    );
}

export function ShowAll({ preview, children }: { preview: Preview; children: ComponentChildren }) {
    return (
        <p>
            <a href={preview.all}>Show all {children}</a>
        </p>
    );
}
