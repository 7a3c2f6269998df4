// What hooks give a model: the briefing at the start of a conversation, and the context for one prompt.
import { useCallback, useState } from "preact/hooks";
import { useLoad } from "../ui/async.ts";
import { Await, Empty } from "../ui/states.tsx";
import { useWorkspace } from "../workspace.ts";
import { Lines, Sections } from "./Lines.tsx";
import { loadPage, loadRecall } from "./load.ts";

export function AgentContext() {
    const { project, revision } = useWorkspace();
    const [typed, setTyped] = useState("");
    const [prompt, setPrompt] = useState("");
    const briefing = useLoad(
        useCallback(() => loadPage(project), [project]),
        revision,
    );
    const recall = useLoad(
        useCallback(async () => (prompt ? loadRecall(project, prompt) : undefined), [project, prompt]),
        revision,
    );
    return (
        <main class="page">
            <h1>What agents see</h1>
            {!project && <p class="notice">Hooks work in one project. Choose it at the top to see what they get.</p>}
            <section class="card stack" aria-labelledby="recall">
                <h2 id="recall">With each prompt</h2>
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
                    <button class="primary">Show context</button>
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
            <section class="card stack" aria-labelledby="briefing">
                <h2 id="briefing">At the start of a conversation</h2>
                <Await value={briefing}>
                    {(page) => <Sections page={page} withOrigin empty={<Empty title="The briefing is empty" />} />}
                </Await>
            </section>
        </main>
    );
}
