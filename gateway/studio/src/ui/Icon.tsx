const PATHS = {
    search: "M9 3.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11zM13 13l4 4",
    close: "M5 5l10 10M15 5L5 15",
    more: "M4.5 9.6v.8M10 9.6v.8M15.5 9.6v.8",
    menu: "M3.5 5.5h13M3.5 10h13M3.5 14.5h13",
    lock: "M5 9h10v7.5H5zM7 9V6.5a3 3 0 0 1 6 0V9",
    plus: "M10 4v12M4 10h12",
    minus: "M4 10h12",
    fit: "M4 8V4h4M12 4h4v4M16 12v4h-4M8 16H4v-4",
    theme: "M16.5 11.5A7 7 0 0 1 8.5 3.5a6.8 6.8 0 1 0 8 8z",
};

export function Icon({ name }: { name: keyof typeof PATHS }) {
    return (
        <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
            <path d={PATHS[name]} />
        </svg>
    );
}

export function IconButton(props: { icon: keyof typeof PATHS; label: string; onClick: () => void }) {
    return (
        <button type="button" class="icon-button" aria-label={props.label} title={props.label} onClick={props.onClick}>
            <Icon name={props.icon} />
        </button>
    );
}
