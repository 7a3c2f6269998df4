import type { ComponentChildren } from "preact";

interface Props {
    /** Absent where there is no such page. */
    previous?: () => void;
    next?: () => void;
    children: ComponentChildren;
}

export function Pager({ previous, next, children }: Props) {
    return (
        <div class="row">
            <span class="muted" role="status">
                {children}
            </span>
            <button type="button" hidden={!previous && !next} disabled={!previous} onClick={previous}>
                Previous
            </button>
            <button type="button" hidden={!previous && !next} disabled={!next} onClick={next}>
                Next
            </button>
        </div>
    );
}
