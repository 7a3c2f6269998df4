import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { useWorkspace } from "../workspace.ts";

export function ClaimKey() {
    const { changed } = useWorkspace();
    const [asking, setAsking] = useState(false);
    const claim = async () => {
        await request("POST", "api/me/claim", { body: {} });
        setAsking(false);
        changed("The key is yours, and you now have personal memory.");
    };
    return (
        <>
            <button type="button" class="small" onClick={() => setAsking(true)}>
                Claim key
            </button>
            {asking && (
                <FormDialog
                    title="Is this key yours alone?"
                    submit="Only I use this key"
                    onSubmit={claim}
                    onClose={() => setAsking(false)}
                >
                    <p>
                        This key has no personal memory until you claim it. Everybody who holds the key could read that
                        memory, so if you share it, ask for a key of your own instead.
                    </p>
                </FormDialog>
            )}
        </>
    );
}
