// Commands that keep failing. A memory whose metadata names one takes it off the page.
import { useState } from "preact/hooks";
import { memoryPath, request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";
import { Decisions } from "../context/Lines.tsx";
import { ageInWords } from "../ui/Age.tsx";
import { FormDialog } from "../ui/Dialog.tsx";
import { TextField } from "../ui/fields.tsx";
import { count, shorten } from "../ui/format.ts";
import { WithCode } from "../ui/highlight.tsx";
import { href, toMemory } from "../ui/route.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { useWrite } from "../ui/write.ts";
import { useWorkspace } from "../workspace.ts";

type Failure = Schemas["RecurringFailure"];

export function Failures({ project, failures }: { project: string; failures: Failure[] }) {
    return (
        <ul class="lines">
            {failures.map((failure) => (
                <Item key={failure.id} project={project} failure={failure} />
            ))}
        </ul>
    );
}

function Item({ project, failure }: { project: string; failure: Failure }) {
    const { id, command, error, explanation, conversations, age, hidden_by } = failure;
    const { canWrite, changed } = useWorkspace();
    const action = useWrite();
    const [trap, setTrap] = useState<string>();
    const replaceWith = (content: string, fields: object) => {
        const metadata = { replaces_failures: true, [`failure_${id}`]: true };
        const body = { label: shorten(content.trim(), 80), content, project, metadata, ...fields };
        return request<{ id: string }>("POST", "api/graph/nodes", { body });
    };
    const hide = async () => {
        // The note has none of the failure's text, which goes when its conversations do. It has ended, so no search finds it.
        const ended = { node_type: "note", valid_from: "2000-01-01", valid_to: "now" };
        const note = await replaceWith(`The page hides the recurring failure ${id}.`, ended);
        changed("That failure is hidden.", async () => {
            await request("DELETE", memoryPath(note.id));
            changed("It is back.");
        });
    };
    const addTrap = async (text: string) => {
        await replaceWith(text, { node_type: "trap" });
        setTrap(undefined);
        changed("The trap is on the page in its place.");
    };
    const decisions = [
        { title: "Make a trap", onSelect: () => setTrap(`\`${command}\` fails with “${error}”. ${explanation ?? ""}`) },
        { title: "Hide", onSelect: () => action.run(hide) },
    ];
    return (
        <li>
            <div>
                <p>
                    <code>{command}</code> {error}
                </p>
                {explanation && (
                    <p class="muted">
                        Then the agent said: <WithCode text={explanation} />
                    </p>
                )}
                <span class="badges">
                    {count(conversations, "conversation")} · {ageInWords(age)}
                    {hidden_by && <a href={href(toMemory(hidden_by))}>Its note</a>}
                </span>
                {canWrite && !hidden_by && <Decisions items={decisions} busy={action.busy} />}
                <ErrorNotice error={action.error} />
            </div>
            {trap !== undefined && (
                <FormDialog
                    title="Make a trap"
                    submit="Add"
                    onSubmit={() => addTrap(trap)}
                    onClose={() => setTrap(undefined)}
                >
                    <TextField
                        label="Text"
                        hint="Say what goes wrong, and what to do instead."
                        rows={4}
                        value={trap}
                        onChange={setTrap}
                        required
                        autofocus
                    />
                </FormDialog>
            )}
        </li>
    );
}
