// The projects of an import, with who reads each.
import { useState } from "preact/hooks";
import { ApiError } from "../api/client.ts";
import { distinct, useIsListed, useReadersOf } from "../project/names.ts";
import { ProjectSettings } from "../team/ProjectSettings.tsx";
import { projectName } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";

/** The projects of a file that was refused because one of them is not listed. */
export function projectsOfRefusal(error: unknown): string[] | undefined {
    return error instanceof ApiError ? (error.details as { projects?: string[] } | undefined)?.projects : undefined;
}

export function Readers({ projects, isRefused }: { projects: string[]; isRefused?: boolean }) {
    const { team } = useWorkspace();
    const isListed = useIsListed();
    const readersOf = useReadersOf();
    const [listing, setListing] = useState<string>();
    const describe = (project: string) => {
        if (!project) return "Each keeps the readers that the file gives it.";
        return isRefused && !isListed(project)
            ? "It is not listed, so nothing can be imported yet."
            : readersOf(project);
    };
    return (
        <>
            <ul class="card lines" aria-label="Readers">
                {distinct(projects).map((project) => (
                    <li key={project}>
                        <p>
                            <strong>{projectName(project) || "Records without a shared project"}</strong>:{" "}
                            {describe(project)}
                        </p>
                        {team && project && !isListed(project) && (
                            <button type="button" class="small" onClick={() => setListing(project)}>
                                List it
                            </button>
                        )}
                    </li>
                ))}
            </ul>
            {listing && <ProjectSettings proposed={listing} onClose={() => setListing(undefined)} />}
        </>
    );
}
