import { Part } from "../browse/Part.tsx";
import type { Route } from "../ui/route.ts";
import { Changes } from "./Changes.tsx";
import { Chats } from "./Chats.tsx";
import { OpenChat } from "./Reader.tsx";

const CHANGES_MAX = 100;

export function Activity({ route }: { route: Route }) {
    return (
        <main class={route.session ? "page dense" : "page wide dense"}>
            <h1>Activity</h1>
            {route.session ? (
                <OpenChat route={route} back={{ session: "", of: "", turn: "" }} />
            ) : (
                <div class="halves">
                    <Part title="Changes">
                        <Changes limit={CHANGES_MAX} />
                    </Part>
                    <Chats page="activity" />
                </div>
            )}
        </main>
    );
}
