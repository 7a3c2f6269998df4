import { useState } from "preact/hooks";
import { request } from "../api/client.ts";
import type { Person } from "../api/types.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { Checkbox, TextField } from "../ui/fields.tsx";
import { splitTags } from "../ui/format.ts";
import { useWorkspace } from "../workspace.ts";
import { KeyCommand } from "./access.tsx";
import { personPath } from "./load.ts";

interface Props {
    /** Absent to add somebody. */
    person?: Person;
    knownGroups: string[];
    onClose: () => void;
}

export function PersonForm({ person, knownGroups, onClose }: Props) {
    const { changed } = useWorkspace();
    const oldGroups = person?.groups.join(", ") ?? "";
    const [name, setName] = useState(person?.name ?? "");
    const [groups, setGroups] = useState(oldGroups);
    const [authors, setAuthors] = useState("");
    const [service, setService] = useState(false);
    const [added, setAdded] = useState<Person>();
    if (added) return <KeyCommand person={added} onClose={onClose} />;

    const save = async () => {
        if (!name.trim()) throw new Error("Enter a name.");
        // Untouched fields are left out, so that another administrator's change to them survives.
        const body = {
            name: name === person?.name ? undefined : name.trim(),
            groups: groups === oldGroups ? undefined : [...new Set(splitTags(groups))],
            authors: authors ? splitTags(authors) : undefined,
        };
        if (person) {
            await request("PATCH", personPath(person.id), { body });
            onClose();
        } else {
            setAdded(await request<Person>("POST", "api/people", { body: { ...body, service } }));
        }
        changed(`${person ? "Saved" : "Added"} ${name.trim()}.`);
    };
    return (
        <FormDialog
            title={person ? "Edit person" : "Add person"}
            submit={person ? "Save" : "Add"}
            onSubmit={save}
            onClose={onClose}
        >
            <TextField label="Name" value={name} onChange={setName} required autofocus />
            <TextField
                label="Groups"
                hint="Separated by commas. A group can be a member of projects."
                suggestions={knownGroups}
                value={groups}
                onChange={setGroups}
            />
            <TextField
                label="Attach credentials"
                hint="Optional. Existing keys as key:ID and sign-ins as user:SUBJECT, separated by commas. Whoever holds one acts as this person."
                value={authors}
                onChange={setAuthors}
            />
            {!person && (
                <Checkbox value={service} onChange={setService}>
                    This is a service, such as an application or a CI job
                </Checkbox>
            )}
        </FormDialog>
    );
}
