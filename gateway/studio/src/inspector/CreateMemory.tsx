import { useState } from "preact/hooks";
import { tool } from "../api/client.ts";
import type { MemoryType } from "../api/types.ts";
import { MEMORY_TYPES } from "../graph/model.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { SelectField, TextField } from "../ui/fields.tsx";
import { PERSONAL, projectName, shorten, splitTags } from "../ui/format.ts";
import { navigate, toMemory } from "../ui/route.ts";
import { useWorkspace } from "../workspace.ts";
import { type Unsaved, useKept } from "./drafts.ts";
import { useReadersOf } from "../project/names.ts";

interface Props {
    unsaved?: Extract<Unsaved, { created: unknown }>["created"];
    onClose: () => void;
}

export function CreateMemory({ unsaved, onClose: close }: Props) {
    const workspace = useWorkspace();
    const [content, setContent] = useState(unsaved?.content ?? "");
    const [label, setLabel] = useState(unsaved?.label ?? "");
    const [type, setType] = useState<MemoryType>(unsaved?.type ?? "fact");
    const [project, setProject] = useState(unsaved?.project ?? workspace.project);
    const [tags, setTags] = useState(unsaved?.tags ?? "");
    const onClose = useKept(content ? { created: { content, label, type, project, tags } } : undefined, close);
    const isPersonal = PERSONAL.test(workspace.project);

    const readersOf = useReadersOf();

    const create = async () => {
        if (!content.trim()) throw new Error("Enter a text.");
        const stored = await tool("store_node", {
            content,
            label: label.trim() || shorten(content.trim(), 80),
            node_type: type,
            project: project.trim(),
            tags: splitTags(tags),
        });
        onClose();
        navigate(toMemory(stored.id));
        if (!stored.created) workspace.changed("This memory already exists.");
        else if (stored.conflicts?.length)
            workspace.changed("Memory created. It conflicts with another; see the inbox.");
        else if (PERSONAL.test(stored.project ?? "") && !isPersonal)
            workspace.changed("Memory created under About me.");
        else workspace.changed("Memory created.");
    };

    return (
        <FormDialog title="New memory" submit="Create" onSubmit={create} onClose={onClose}>
            <TextField
                label="Content"
                hint="One statement."
                rows={4}
                value={content}
                onChange={setContent}
                required
                autofocus
            />
            <TextField label="Label" hint="Optional. A short name for the graph." value={label} onChange={setLabel} />
            <div class="columns">
                <SelectField label="Type" options={MEMORY_TYPES} value={type} onChange={setType} />
                <TextField
                    label="Project"
                    value={isPersonal ? projectName(project) : project}
                    onChange={setProject}
                    readOnly={isPersonal}
                    suggestions={workspace.projects.map(({ name }) => projectName(name))}
                />
            </div>
            <p class="muted" aria-live="polite">
                {readersOf(project.trim())}
            </p>
            <TextField label="Tags" hint="Separated by commas." value={tags} onChange={setTags} />
        </FormDialog>
    );
}
