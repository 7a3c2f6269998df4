// Labelled form controls.
import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";

interface Field<T> {
    label: string;
    value: T;
    onChange: (value: T) => void;
}

interface TextProps extends Field<string> {
    hint?: string;
    type?: "text" | "password" | "datetime-local" | "number";
    rows?: number;
    placeholder?: string;
    suggestions?: string[];
    required?: boolean;
    readOnly?: boolean;
    autofocus?: boolean;
}

export function TextField({ label, hint, type = "text", rows, suggestions, onChange, ...rest }: TextProps) {
    const id = useId();
    const props = {
        ...rest,
        id,
        "aria-describedby": hint && `${id}-hint`,
        onInput: (event: { currentTarget: { value: string } }) => onChange(event.currentTarget.value),
    };
    return (
        <div class="field">
            <label for={id}>{label}</label>
            {rows ? (
                <textarea {...props} rows={rows} />
            ) : (
                <input
                    {...props}

                    // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-assertion -- tsc needs a single literal
                    type={type as "text"}
                    step={type === "datetime-local" ? 1 : undefined}
                    autocomplete="off"
                    list={suggestions && `${id}-list`}
                />
            )}
            {suggestions && (
                <datalist id={`${id}-list`}>
                    {suggestions.map((value) => (
                        <option key={value} value={value} />
                    ))}
                </datalist>
            )}
            {hint && <small id={`${id}-hint`}>{hint}</small>}
        </div>
    );
}

export function SelectField<T extends string>(props: Field<T> & { options: Record<T, string> | Map<T, string> }) {
    const id = useId();
    // An object would put names that are numbers first.
    const options = props.options instanceof Map ? [...props.options] : Object.entries<string>(props.options);
    return (
        <div class="field">
            <label for={id}>{props.label}</label>
            <select id={id} value={props.value} onChange={(event) => props.onChange(event.currentTarget.value as T)}>
                {options.map(([value, text]) => (
                    <option key={value} value={value}>
                        {text}
                    </option>
                ))}
            </select>
        </div>
    );
}

export function Checkbox({
    value,
    onChange,
    children,
}: Omit<Field<boolean>, "label"> & { children: ComponentChildren }) {
    return (
        <label class="check">
            <input type="checkbox" checked={value} onChange={(event) => onChange(event.currentTarget.checked)} />
            {children}
        </label>
    );
}
