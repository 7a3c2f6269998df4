import { useState } from "preact/hooks";
import { send } from "../api/client.ts";
import { useAction } from "../ui/async.ts";
import { SelectField } from "../ui/fields.tsx";
import { projectName } from "../ui/format.ts";
import { ErrorNotice, Spinner } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";

const FORMATS = {
    json: "JSON (every detail)",
    abhi: ".abhi (for other installations)",
    vault: "Markdown vault (editable)",
    graphml: "GraphML (for analysis tools)",
    html: "HTML page (offline viewer)",
};

const SECRETS = { refuse: "Stop the export", redact: "Redact them" };

/** Long enough for the browser to start saving the file. */
const BLOB_LIFETIME_MS = 60_000;

export function Export() {
    const { project, projects } = useWorkspace();
    const restricted = projects.filter(
        ({ access, name }) => !project && access === "restricted" && !name.includes("*"),
    );
    const [format, setFormat] = useState<keyof typeof FORMATS>("json");
    const [secrets, setSecrets] = useState<keyof typeof SECRETS>("refuse");
    const [received, setReceived] = useState(0);
    const action = useAction();

    const download = async (chosen: string) => {
        setReceived(0);
        const response = await send("GET", "api/graph/export", { query: { format, project: chosen, secrets } });
        const counter = new TransformStream<Uint8Array, Uint8Array>({
            transform(chunk, controller) {
                setReceived((bytes) => bytes + chunk.length);
                controller.enqueue(chunk);
            },
        });
        // The type keeps the browser from ever rendering an export under Studio's origin.
        const headers = { "content-type": "application/octet-stream" };
        const blob = await new Response(response.body?.pipeThrough(counter), { headers }).blob().catch(() => {
            throw new Error("The export was interrupted, so no file was saved. Try again.");
        });
        const anchor = document.createElement("a");
        anchor.href = URL.createObjectURL(blob);
        anchor.download =
            /filename="(.+)"/.exec(response.headers.get("content-disposition") ?? "")?.[1] ?? "waggle-export";
        anchor.click();
        setTimeout(() => URL.revokeObjectURL(anchor.href), BLOB_LIFETIME_MS);
    };

    return (
        <>
            <p class="muted">
                A consistent snapshot of{" "}
                {project
                    ? `the project “${projectName(project)}”`
                    : "your personal memory and the projects that everybody reads"}
                .{!project && " A file has no members, so it leaves out every project that only members read."}
            </p>
            <div class="columns">
                <SelectField label="Format" options={FORMATS} value={format} onChange={setFormat} />
                {format !== "vault" && format !== "html" && (
                    <SelectField
                        label="If it contains credentials"
                        options={SECRETS}
                        value={secrets}
                        onChange={setSecrets}
                    />
                )}
            </div>
            <ErrorNotice error={action.error} />
            <div class="row">
                <button
                    type="button"
                    class="primary"
                    aria-disabled={action.busy}
                    onClick={() => action.run(() => download(project))}
                >
                    Download
                </button>
                {restricted.map(({ name }) => (
                    <button
                        key={name}
                        type="button"
                        aria-disabled={action.busy}
                        onClick={() => action.run(() => download(name))}
                    >
                        Export {projectName(name)} separately
                    </button>
                ))}
                {action.busy && <Spinner>Received {(received / 2 ** 20).toFixed(1)} MiB…</Spinner>}
            </div>
        </>
    );
}
