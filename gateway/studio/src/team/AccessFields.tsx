// The choice of who reads and writes a project.
import { useId, useState } from "preact/hooks";
import { Checkbox } from "../ui/fields.tsx";
import { ACCESS, type Access, type Sharing } from "./projects.ts";

const SHOWN_MAX = 300;
const FILTERED_FROM = 8;

export interface Option {
    id: string;
    name: string;
    /** Such as "group". */
    note?: string;
}

interface ChoiceProps {
    legend: string;
    options: Option[];
    chosen: string[];
    onChange: (chosen: string[]) => void;
}

/** Several of many. Those that were chosen at first stay at the top. */
export function MultipleChoice({ legend, options, chosen, onChange }: ChoiceProps) {
    const [filter, setFilter] = useState("");
    const [first] = useState(chosen);
    const matching = options.filter(({ name }) => name.toLowerCase().includes(filter.trim().toLowerCase()));
    const sorted = matching.toSorted((a, b) => Number(first.includes(b.id)) - Number(first.includes(a.id)));
    const names = options.filter(({ id }) => chosen.includes(id)).map(({ name }) => name);
    return (
        <fieldset>
            <legend>{legend}</legend>
            {options.length >= FILTERED_FROM && (
                <input
                    type="search"
                    aria-label={`Filter ${legend}`}
                    placeholder="Find by name"
                    onInput={(event) => setFilter(event.currentTarget.value)}
                    onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
                />
            )}
            <div class="choices short">
                {sorted.slice(0, SHOWN_MAX).map(({ id, name, note }) => (
                    <Checkbox
                        key={id}
                        value={chosen.includes(id)}
                        onChange={(isOn) => onChange(isOn ? [...chosen, id] : chosen.filter((other) => other !== id))}
                    >
                        {name} {note && <span class="badge">{note}</span>}
                    </Checkbox>
                ))}
                {sorted.length > SHOWN_MAX && <small>Type a name to find the others.</small>}
            </div>
            <small aria-live="polite">{names.length ? `Chosen: ${names.join(", ")}` : "None is chosen."}</small>
        </fieldset>
    );
}

interface Props {
    /** Names the project, where a form has several. */
    project?: string;
    value: Sharing;
    candidates: Option[];
    onChange: (value: Sharing) => void;
}

export function AccessFields({ project, value, candidates, onChange }: Props) {
    const group = useId();
    return (
        <>
            <fieldset>
                <legend>Who has access{project && ` to ${project}`}</legend>
                {Object.entries(ACCESS).map(([access, title]) => (
                    <label key={access} class="check">
                        <input
                            type="radio"
                            name={group}
                            checked={access === value.access}
                            onChange={() => onChange({ ...value, access: access as Access })}
                        />
                        {title}
                    </label>
                ))}
            </fieldset>
            {value.access !== "open" && (
                <MultipleChoice
                    legend={project ? `Members of ${project}` : "Members"}
                    options={candidates}
                    chosen={value.members}
                    onChange={(members) => onChange({ ...value, members })}
                />
            )}
        </>
    );
}
