// Makes one call for each JSON line on stdin, and prints a line when the call is done. scripts/bench-interfaces.py times them.
import { createInterface } from "node:readline";
import { Client } from "waggle-agent";

interface Call {
    name: string;
    project: string;
    text: string;
    id: string;
}

const shop = new Client({ project: "shop" });
const user = shop.forUser("ada");
const of = (project: string) => new Client({ project });
const CALLS: Record<string, (call: Call) => Promise<unknown>> = {
    add: ({ project, text }) => of(project).add(text),
    search: ({ project, text }) => of(project).search(text),
    list: ({ project }) => of(project).listPage({ limit: 50 }),
    get: ({ project, id }) => of(project).get(id),
    update: ({ project, id, text }) => of(project).update(id, text),
    delete: ({ project, id }) => of(project).delete(id),
    context: ({ project, text }) => of(project).context(text),
    record: ({ project, id, text }) => of(project).record(text, "Noted.", { sessionId: id }),
    userAdd: ({ text }) => user.add(text),
    userSearch: ({ text }) => user.search(text),
    userContext: ({ text }) => user.context(text),
    users: () => shop.users(),
};

for await (const line of createInterface({ input: process.stdin })) {
    const call = JSON.parse(line) as Call;
    const make = CALLS[call.name];
    if (!make) throw new Error(`no call is named ${call.name}`);
    await make(call);
    console.log("done");
}
