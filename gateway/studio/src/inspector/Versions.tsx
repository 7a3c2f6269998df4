// A memory's versions, each of which can become the present one again.
import type { FullMemory, Version } from "../api/types.ts";
import { useMayWrite } from "../project/names.ts";
import { Author } from "../ui/Author.tsx";
import { formatTime, words } from "../ui/format.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";
import { revert } from "./EditMemory.tsx";

/** A version that alone exceeds a page is cut, and restoring that would lose the rest. */
const isWhole = (version: Version) => !!version.content && !("content_truncated" in version);

export function Versions({ memory, versions }: { memory: FullMemory; versions: Version[] }) {
    const { changed } = useWorkspace();
    const mayWrite = useMayWrite()(memory.project);
    const action = useWrite();
    const restore = (version: Version) =>
        action.run(async () => {
            await revert(memory, { ...version, content: version.content ?? "" });
            changed(`Version ${version.version} is back.`);
        });
    return (
        <>
            <ol class="versions" aria-label="Versions">
                {versions.map((version) => (
                    <li key={version.version}>
                        <small>
                            Version {version.version} · {formatTime(version.recorded_at)}
                            {version.author && (
                                <>
                                    {" "}
                                    · <Author id={version.author} />
                                </>
                            )}
                        </small>
                        <p class="text">{version.content}</p>
                        {!!version.changed?.length && <small>Changed: {version.changed.map(words).join(", ")}</small>}
                        {version.reason && <small>Reason: {version.reason}</small>}
                        {mayWrite && isWhole(version) && version.content !== memory.content && (
                            <div>
                                <button
                                    type="button"
                                    class="small"
                                    aria-disabled={action.busy}
                                    onClick={() => restore(version)}
                                >
                                    Restore this version
                                </button>
                            </div>
                        )}
                    </li>
                ))}
            </ol>
            <ErrorNotice error={action.error} />
        </>
    );
}
