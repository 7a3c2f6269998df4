import type { Schemas } from "../api/types.ts";
import { formatNumber, projectName, shorten } from "../ui/format.ts";
import { href, toMemory } from "../ui/route.ts";
import { Empty } from "../ui/states.tsx";
import { Table } from "../ui/Table.tsx";

export function MostRecalled({ memories }: { memories: Schemas["RecalledMemory"][] }) {
    return (
        <section class="stack recalled">
            <h2>Most recalled memories</h2>
            {memories.length ? (
                <Table label="Most recalled memories" columns={["Memory", "Recalls", "By colleagues"]}>
                    {memories.map(({ id, content, project, person, recalls, by_colleagues }) => (
                        <tr key={id}>
                            <th scope="row">
                                <a href={href({ ...toMemory(id), project: "", person: "" })}>{shorten(content, 200)}</a>
                                <span class="badges">
                                    <span title={person.id}>{person.name}</span>
                                    {project && <span class="project">{projectName(project)}</span>}
                                </span>
                            </th>
                            <td>{formatNumber(recalls)}</td>
                            <td>{formatNumber(by_colleagues)}</td>
                        </tr>
                    ))}
                </Table>
            ) : (
                <Empty title="Nothing was recalled in this period">A recall is counted after a few seconds.</Empty>
            )}
        </section>
    );
}
