import { TextField } from "../ui/fields.tsx";

export function RepositoriesField(props: { value: string; onChange: (value: string) => void; required?: boolean }) {
    return (
        <TextField
            label="Projects"
            placeholder={"sales: Prices, accounts and deals\nhandbook: How we work\ngithub.com/acme/*"}
            hint="One on each line: a name such as sales, or a repository. After a colon, tell agents what belongs there. What people store anywhere else stays personal."
            rows={3}
            {...props}
        />
    );
}
