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
        let address = location.href;
        const onUnload = (event: BeforeUnloadEvent) => {
            if (isAtRisk.current) event.preventDefault();
        };
        // This event precedes `hashchange`, on which the views follow the address.
        const onRoute = () => {
            const stays = isAtRisk.current && !confirm("Leave this form? What you have typed is not saved.");
            if (stays) history.pushState(null, "", address);
            address = location.href;
        };
        addEventListener("beforeunload", onUnload);
        addEventListener("popstate", onRoute);
        return () => {
            removeEventListener("beforeunload", onUnload);
            removeEventListener("popstate", onRoute);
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
