import { useState } from "preact/hooks";
import type { Team } from "../api/types.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { useWorkspace } from "../workspace.ts";
import {
    entriesOf,
    entriesToText,
    loadPeers,
    loadTeam,
    repositoryName,
    setRepositories,
    splitLines,
    useSaveRepositories,
} from "./api.ts";

export function RepositoriesField(props: { value: string; onChange: (value: string) => void; required?: boolean }) {
    return (
        <TextField
            label="Projects"
            placeholder={"sales: Prices, accounts and deals\nhandbook: How we work\ngithub.com/acme/*"}
            hint="One on each line: a name such as sales, or a repository. After a colon, tell agents what belongs there. What people store anywhere else stays personal."
            rows={3}
            {...props}
        />
    );
}

export function EditRepositories({ team, onClose }: { team: Team; onClose: () => void }) {
    const { changed } = useWorkspace();
    const [text, setText] = useState(entriesToText(team));
    const [aliases, setAliases] = useState(team.aliases.join("\n"));
    const saveRepositories = useSaveRepositories();
    const save = async () => {
        await saveRepositories({ ...entriesOf(text), aliases: splitLines(aliases) });
        onClose();
        changed("Saved the projects. What is already stored stays where it is.");
    };
    return (
        <FormDialog title="List of projects" submit="Save" onSubmit={save} onClose={onClose}>
            <RepositoriesField value={text} onChange={setText} />
            <TextField
                label="Renamed repositories"
                hint="Each line is NEW=OLD."
                rows={2}
                value={aliases}
                onChange={setAliases}
            />
        </FormDialog>
    );
}

/** Lets a repository's new name lead to `project`. */
export function RenameRepository({ project, onClose }: { project: string; onClose: () => void }) {
    const { changed } = useWorkspace();
    const [name, setName] = useState("");
    const save = async () => {
        const [given, aliases] = [repositoryName(name), (await loadTeam())?.aliases ?? []];
        const peers = (await loadPeers()).map((peer) => peer.name).join(", ");
        await setRepositories({ aliases: [...aliases, `${given}=${project}`] });
        onClose();
        changed(`Agents in ${given} now use this memory.${peers && ` Record the new name at ${peers} too.`}`);
    };
    return (
        <FormDialog title="Was this repository renamed?" submit="Keep its memory" onSubmit={save} onClose={onClose}>
            <p>Its memory stays under “{project}”, and agents get what is stored under either name.</p>
            <TextField
                label="New name"
                placeholder="github.com/acme/atlas"
                value={name}
                onChange={setName}
                required
                autofocus
            />
        </FormDialog>
    );
}
