// Finishes, resumes or removes a project, after saying what that does.
import { useCallback } from "preact/hooks";
import { useLoad } from "../ui/async.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { projectName } from "../ui/format.ts";
import { Await } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { consequencesOf, editProjects } from "./projects.ts";

const STEPS = {
    Finish: {
        action: "finish",
        done: "Finished",
        text: "It takes no new notes, chats or documents, and leaves the sidebar. Its readers stay, and searches still find it. You can resume it in its Settings.",
    },
    Resume: { action: "add", done: "Resumed", text: "It returns to the sidebar, with the same readers and writers." },
    Remove: {
        action: "remove",
        done: "Removed",
        text: "What people write there from now on is personal. What is stored stays, and everybody can still read it.",
    },
};
export type Step = keyof typeof STEPS;

export function EndProject({ name, step, onClose }: { name: string; step: Step; onClose: () => void }) {
    const { changed } = useWorkspace();
    const { action, done, text } = STEPS[step];
    const planned = useLoad(useCallback(() => editProjects([{ action, name }], true), [action, name]));
    const save = async () => {
        await editProjects([{ action, name }]);
        onClose();
        changed(`${done} ${projectName(name)}.`);
    };
    return (
        <FormDialog title={`${step} ${projectName(name)}?`} submit={step} onSubmit={save} onClose={onClose}>
            <p>{text}</p>
            <Await value={planned}>
                {(edited) =>
                    consequencesOf(edited).map((told) => (
                        <p key={told} class="notice">
                            {told}
                        </p>
                    ))
                }
            </Await>
        </FormDialog>
    );
}
