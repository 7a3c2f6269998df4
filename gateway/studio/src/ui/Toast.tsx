import { useEffect, useState } from "preact/hooks";
import { useShortcut } from "./shortcut.ts";
import { ErrorNotice } from "./states.tsx";
import { useWrite } from "./write.ts";

export interface Notice {
    message: string;
    /** Takes the change back, and reports that in turn. */
    undo?: () => Promise<void>;
}

const SHOWN_MS = 6000;
const UNDO_SHOWN_MS = 15_000;

/** It stays while the pointer or the focus is on it. */
export function Toast({ notice }: { notice?: Notice }) {
    const [expired, setExpired] = useState<Notice>();
    const [held, setHeld] = useState<Notice>();
    const [attempted, setAttempted] = useState<Notice>();
    const action = useWrite();
    useEffect(() => {
        if (held === notice) return;
        const timer = setTimeout(() => setExpired(notice), notice?.undo ? UNDO_SHOWN_MS : SHOWN_MS);
        return () => clearTimeout(timer);
    }, [notice, held]);
    const { message, undo } = (notice !== expired && notice) || {};
    const takeBack =
        !!undo &&
        (() => {
            setAttempted(notice);
            action.run(undo);
        });
    useShortcut("z", takeBack);
    const [hold, release] = [() => setHeld(notice), () => setHeld(undefined)];
    return (
        <div class="toast" role="status">
            {message}
            {takeBack && (
                <>
                    <button
                        type="button"
                        aria-keyshortcuts="z"
                        aria-disabled={action.busy}
                        onClick={takeBack}
                        onPointerEnter={hold}
                        onPointerLeave={release}
                        onFocus={hold}
                        onBlur={release}
                    >
                        Undo
                    </button>
                    <ErrorNotice error={attempted === notice && action.error} />
                </>
            )}
        </div>
    );
}
