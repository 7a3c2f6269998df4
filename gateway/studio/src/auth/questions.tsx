// What Studio asks before a person loses this browser.
import { useState } from "preact/hooks";
import { useAction } from "../ui/async.ts";
import { Dialog } from "../ui/Dialog.tsx";
import { ErrorNotice } from "../ui/states.tsx";
import { AddDevice } from "./AddDevice.tsx";
import type { Person } from "./browser.ts";

export interface Switch {
    earlier: Person;
    next: Person;
    go: () => Promise<void>;
    stay: () => void;
}

export function AskToSwitch({ earlier, next, go, stay }: Switch) {
    const action = useAction();
    return (
        <section class="stack" aria-label="Sign in as somebody else?">
            <p role="alert">
                This browser is signed in as <strong>{earlier.name}</strong>, and this sign-in is for{" "}
                <strong>{next.name}</strong>. Going on signs {earlier.name} out in all tabs. Their connected apps keep
                working.
            </p>
            {earlier.is_only_browser && (
                <p class="notice">
                    This is the only browser of {earlier.name}, who then needs an API key or a new invitation. To keep
                    it, use a private window.
                </p>
            )}
            <button type="button" class="primary" onClick={stay}>
                Stay {earlier.name}
            </button>
            <button type="button" aria-disabled={action.busy} onClick={() => action.run(go)}>
                Continue as {next.name}
            </button>
            <ErrorNotice error={action.error} />
        </section>
    );
}

export function AskToSignOut({ leave, onClose }: Record<"leave" | "onClose", () => void>) {
    const [isAdding, setAdding] = useState(false);
    if (isAdding) return <AddDevice onClose={onClose} />;
    return (
        <Dialog title="Sign out of your only browser?" onClose={onClose}>
            <div class="stack">
                <p>
                    To sign in again, you then need an API key, or a new invitation from an administrator. Another
                    device of yours could let you in instead. Your connected apps keep working.
                </p>
                <div class="row end">
                    <button type="button" class="primary" onClick={() => setAdding(true)}>
                        Add a device
                    </button>
                    <button type="button" class="danger" onClick={leave}>
                        Sign out anyway
                    </button>
                </div>
            </div>
        </Dialog>
    );
}
