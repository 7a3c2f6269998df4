// What hooks add to one prompt.
import { useCallback, useState } from "preact/hooks";
import { useLoad } from "../ui/async.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { Lines } from "./Lines.tsx";
import { loadRecall } from "./load.ts";

export function PromptPreview() {
    const { project, revision } = useWorkspace();
    const [typed, setTyped] = useState("");
    const [prompt, setPrompt] = useState("");
    const recall = useLoad(
        useCallback(async () => (prompt ? loadRecall(project, prompt) : undefined), [project, prompt]),
        revision,
    );
    return (
        <section class="stack" aria-labelledby="recall">
            <h2 id="recall">What agents see with each prompt</h2>
            <form
                class="row"
                onSubmit={(event) => {
                    event.preventDefault();
                    setPrompt(typed.trim());
                }}
            >
                <input
                    class="search"
                    aria-label="Prompt"
                    placeholder="Type a prompt, as you would to an agent"
                    onInput={(event) => setTyped(event.currentTarget.value)}
                />
                <button>Show context</button>
            </form>
            {prompt && (
                <Await value={recall}>
                    {(found) =>
                        found?.lines.length ? (
                            <Lines lines={found.lines} withOrigin />
                        ) : (
                            <Empty title="Nothing is added to this prompt" />
                        )
                    }
                </Await>
            )}
        </section>
    );
}
