// The sidebar's list of projects.
import { useEffect, useRef, useState } from "preact/hooks";
import { EVERYWHERE } from "../context/load.ts";
import { ProjectSettings } from "../team/ProjectSettings.tsx";
import { projectName } from "../ui/format.ts";
import { Icon, IconButton } from "../ui/Icon.tsx";
import { href, toPage } from "../ui/route.ts";
import { useShortcut } from "../ui/shortcut.ts";
import { useWorkspace } from "../workspace.ts";
import { keyOf, partsOf } from "./names.ts";
import { Choices } from "./ProjectPicker.tsx";

const SHOWN_MAX = 50;

export function Lock() {
    return (
        <span class="lock" role="img" aria-label="Only members" title="Only members">
            <Icon name="lock" />
        </span>
    );
}

interface Props {
    listed: { name: string; access: string }[];
    /** Those that are found by name, such as end users'. */
    all: string[];
    personal?: string | null;
    /** The project whose view is open. */
    opened?: string;
}

export function ProjectLinks({ listed, all, personal, opened }: Props) {
    const { team } = useWorkspace();
    const [dialog, setDialog] = useState<"find" | "new">();
    const close = () => setDialog(undefined);
    useShortcut("p", () => setDialog("find"));
    const group = useRef<HTMLDivElement>(null);
    useEffect(() => {
        group.current?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest" });
    }, [opened, listed.length]);
    const shown = listed
        .slice(0, SHOWN_MAX)
        .toSorted((a, b) => partsOf(a.name).name.localeCompare(partsOf(b.name).name));
    const titleOf = (name: string) => {
        const hasNamesake = shown.some(
            (other) => other.name !== name && partsOf(other.name).name === partsOf(name).name,
        );
        return hasNamesake ? projectName(name).split("/").slice(-2).join("/") : partsOf(name).name;
    };
    const link = (name: string, title: string, access?: string) => (
        <a
            key={name}
            href={href(toPage("project", name))}
            title={access && projectName(name)}
            aria-current={opened !== undefined && keyOf(opened) === keyOf(name) ? "page" : undefined}
        >
            <span>{title}</span>
            {access === "restricted" && <Lock />}
        </a>
    );
    return (
        <div ref={group} role="group" aria-label="Projects">
            <div class="heading">
                <span>Projects</span>
                <IconButton icon="search" label="Go to a project" onClick={() => setDialog("find")} />
                {team && <IconButton icon="plus" label="New project" onClick={() => setDialog("new")} />}
            </div>
            {personal && link(personal, "About me")}
            {link(EVERYWHERE, "Everybody")}
            {shown.map(({ name, access }) => link(name, titleOf(name), access))}
            {link("", "All projects")}
            {dialog === "find" && <Choices chosen={opened ?? ""} projects={all} opens onClose={close} />}
            {dialog === "new" && <ProjectSettings onClose={close} />}
        </div>
    );
}
