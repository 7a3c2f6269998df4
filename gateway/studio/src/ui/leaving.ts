// Asks before a reload or the Back button discards what somebody has typed into a form.
import { useEffect, useRef } from "preact/hooks";

export interface TypedText {
    /** For the form's `onInput`. */
    onInput: (event: Event) => void;
    /** A form that is saved may go to another view unasked. If saving fails, the text is at risk again. */
    whileSaving: (save: () => Promise<void>) => Promise<void>;
}

export function useTypedText(): TypedText {
    const isAtRisk = useRef(false);
    useEffect(() => {
        const onUnload = (event: BeforeUnloadEvent) => {
            if (isAtRisk.current) event.preventDefault();
        };
        const onRoute = (event: HashChangeEvent) => {
            if (!isAtRisk.current || confirm("Leave this form? What you have typed is not saved.")) return;
            event.stopImmediatePropagation();
            history.pushState(null, "", event.oldURL);
        };
        addEventListener("beforeunload", onUnload);
        // Capturing runs before the views follow the address.
        addEventListener("hashchange", onRoute, { capture: true });
        return () => {
            removeEventListener("beforeunload", onUnload);
            removeEventListener("hashchange", onRoute, { capture: true });
        };
    }, []);
    return {
        onInput: (event) => {
            isAtRisk.current ||= event instanceof InputEvent;
        },
        whileSaving: async (save) => {
            const wasAtRisk = isAtRisk.current;
            isAtRisk.current = false;
            try {
                await save();
            } catch (error) {
                isAtRisk.current = wasAtRisk;
                throw error;
            }
        },
    };
}
