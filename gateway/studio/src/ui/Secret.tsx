import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { useAction } from "./async.ts";
import { Dialog } from "./Dialog.tsx";
import { ErrorNotice } from "./states.tsx";

/** Browsers offer the clipboard only on HTTPS and on loopback. */
export function CopyButton({ text, title = "Copy" }: { text: string; title?: string }) {
    const [copied, setCopied] = useState<string>();
    const action = useAction();
    const copy = async () => {
        await navigator.clipboard.writeText(text);
        setCopied(text);
    };
    if (!isSecureContext) return null;
    return (
        <>
            <button type="button" onClick={() => action.run(copy)}>
                {copied === text ? "Copied" : title}
            </button>
            <ErrorNotice error={action.error} />
        </>
    );
}

/** A text to pass on, with a button that copies it. */
export function Copyable({ text }: { text: string }) {
    return (
        <div class="copyable">
            <code class="secret">{text}</code>
            <CopyButton text={text} />
        </div>
    );
}

export function NewKey({
    secret,
    onClose,
    children,
}: {
    secret: string;
    onClose: () => void;
    children?: ComponentChildren;
}) {
    return (
        <Dialog title="Key created" onClose={onClose}>
            <p>Copy the key now. It is not shown again.</p>
            <Copyable text={secret} />
            {children}
            <div class="row end">
                <button type="button" class="primary" onClick={onClose}>
                    Done
                </button>
            </div>
        </Dialog>
    );
}
