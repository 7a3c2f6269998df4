import { useState } from "preact/hooks";
import { BASE } from "../api/client.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { Copyable } from "../ui/Secret.tsx";

/** The gateway's own page takes the approval, because only it knows this browser's cookie. */
export function AddDevice({ onClose }: { onClose: () => void }) {
    const [code, setCode] = useState("");
    const approve = () => {
        location.assign(new URL(`oauth/activate?${new URLSearchParams({ user_code: code }).toString()}`, BASE));
        return Promise.resolve();
    };
    return (
        <FormDialog title="Add a device" submit="Continue" onSubmit={approve} onClose={onClose}>
            <p>
                On your phone or other computer, open this address. Choose Continue with Waggle sign-in, and then Get a
                code. If your company signs in with work accounts, use yours there, and you need no code.
            </p>
            <Copyable text={new URL("studio/", BASE).href} />
            <TextField
                label="Code"
                hint="Enter only a code that your own device shows. Whoever sent you one could act as you."
                value={code}
                onChange={setCode}
                required
            />
        </FormDialog>
    );
}
