import type { ComponentChildren } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

interface Props {
    /** Without it, this is a plain container. */
    onDrop?: (files: File[]) => void;
    children: ComponentChildren;
}

/** It takes a drop anywhere in the window, because the browser would open a file that missed it. */
export function DropArea({ onDrop, children }: Props) {
    const [isOver, setOver] = useState(false);
    useLayoutEffect(() => {
        if (!onDrop) return;
        const follow = (event: DragEvent) => {
            if (!event.dataTransfer?.types.includes("Files")) return;
            event.preventDefault();
            setOver(event.type === "dragover");
            if (event.type === "drop") onDrop([...event.dataTransfer.files]);
        };
        const listening = new AbortController();
        for (const type of ["dragover", "dragleave", "drop"] as const)
            addEventListener(type, follow, { signal: listening.signal });
        return () => listening.abort();
    }, [onDrop]);
    return (
        <div class="stack drop" data-over={isOver}>
            {children}
        </div>
    );
}
