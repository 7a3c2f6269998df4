import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { OwnProject, PersonName, Team } from "./api/types.ts";

export interface Workspace {
    author: string;
    canWrite: boolean;
    canApprove: boolean;
    /** The tenant's settings, if the reader can administer it from here. */
    team?: Team;
    /** The reader's own person, if the credential has one. */
    own?: PersonName | null;
    /** The names and patterns of the shared projects, if what the reader stores elsewhere becomes personal. */
    listed?: string[];
    /** The shared projects that the reader can read. */
    projects: OwnProject[];
    /** Empty for all projects. */
    project: string;
    /** The ID of the person whose memories and conversations are listed. Empty for everybody. */
    authorFilter: string;
    /** Empty if the credential may not list people. */
    names: PersonName[];
    /** Incremented after each write, so that views reload. */
    revision: number;
    /** Reports a successful write to the user and reloads the views. */
    changed: (message: string, undo?: () => Promise<void>) => void;
}

export const WorkspaceContext = createContext<Workspace | null>(null);

export function useWorkspace(): Workspace {
    const workspace = useContext(WorkspaceContext);
    if (!workspace) throw new Error("useWorkspace needs a WorkspaceContext provider");
    return workspace;
}
