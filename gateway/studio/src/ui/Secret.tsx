import { useState } from "preact/hooks";
import { useAction } from "./async.ts";
import { Dialog } from "./Dialog.tsx";
import { ErrorNotice } from "./states.tsx";

/** A text to pass on, with a button that copies it. Browsers offer the clipboard only on HTTPS and on loopback. */
export function Copyable({ text }: { text: string }) {
    const [copied, setCopied] = useState<string>();
    const action = useAction();
    const copy = async () => {
        await navigator.clipboard.writeText(text);
        setCopied(text);
    };
    return (
        <div class="copyable">
            <code class="secret">{text}</code>
            {isSecureContext && (
                <button type="button" onClick={() => action.run(copy)}>
                    {copied === text ? "Copied" : "Copy"}
                </button>
            )}
            <ErrorNotice error={action.error} />
        </div>
    );
}

export function NewKey({ secret, onClose }: { secret: string; onClose: () => void }) {
    return (
        <Dialog title="Key created" onClose={onClose}>
            <p>Copy the key now. It is not shown again.</p>
            <Copyable text={secret} />
            <div class="row end">
                <button type="button" class="primary" onClick={onClose}>
                    Done
                </button>
            </div>
        </Dialog>
    );
}
