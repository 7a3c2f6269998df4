import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { IconButton } from "./Icon.tsx";
import { useTypedText } from "./leaving.ts";
import { ErrorNotice } from "./states.tsx";
import { useWrite } from "./write.ts";

interface Props {
    title: string;
    onClose: () => void;
    children: ComponentChildren;
}

export function Dialog({ title, onClose, children }: Props) {
    const dialog = useRef<HTMLDialogElement>(null);
    const heading = useId();
    useLayoutEffect(() => {
        const opener = document.activeElement;
        const element = dialog.current;
        element?.showModal();
        return () => {
            element?.close();
            if (opener instanceof HTMLElement) opener.focus();
        };
    }, []);
    return (
        <dialog ref={dialog} aria-labelledby={heading} onCancel={onClose}>
            <div class="dialog-title">
                <h2 id={heading}>{title}</h2>
                <IconButton icon="close" label="Close" onClick={onClose} />
            </div>
            {children}
        </dialog>
    );
}

interface FormProps extends Props {
    submit: string;
    danger?: boolean;
    /** If this fails, the dialog stays open with its input and shows the error. */
    onSubmit: () => Promise<void>;
}

export function FormDialog({ submit, danger, onSubmit, children, ...props }: FormProps) {
    const action = useWrite(props.onClose);
    const typed = useTypedText();
    return (
        <Dialog {...props}>
            <form
                class="stack"
                onInput={typed.onInput}
                onSubmit={(event) => {
                    event.preventDefault();
                    action.run(() => typed.whileSaving(onSubmit));
                }}
            >
                {children}
                <ErrorNotice error={action.error} />
                <div class="row end">
                    <button type="button" onClick={props.onClose}>
                        Cancel
                    </button>
                    <button class={danger ? "danger solid" : "primary"} aria-disabled={action.busy}>
                        {submit}
                    </button>
                </div>
            </form>
        </Dialog>
    );
}
