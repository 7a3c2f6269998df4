// A menu button, with the keys of the ARIA pattern.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./Icon.tsx";

export interface MenuItem {
    title: string;
    onSelect: () => void;
    danger?: boolean;
}

interface Props {
    label: string;
    /** Entries that are not objects are left out, so that a condition can stand before each. */
    items: (MenuItem | false | "" | null | undefined)[];
}

const MARGIN = 8;

/** Below the button, or above it where there is no room. */
function place(list: HTMLElement, opener: HTMLElement): void {
    const { top, bottom, right } = opener.getBoundingClientRect();
    const fits = bottom + list.offsetHeight + MARGIN <= innerHeight;
    list.style.top = `${Math.max(fits ? bottom : top - list.offsetHeight, MARGIN)}px`;
    list.style.left = `${Math.max(right - list.offsetWidth, MARGIN)}px`;
}

export function Menu({ label, items: given }: Props) {
    const items = given.filter((item) => !!item);
    const opener = useRef<HTMLButtonElement>(null);
    const list = useRef<HTMLDivElement>(null);
    const [isOpen, setOpen] = useState(false);
    useLayoutEffect(() => {
        const [menu, button] = [list.current, opener.current];
        if (!menu || !button) return;
        const follow = () => place(menu, button);
        const dismiss = ({ target }: Event) => {
            if (!(target instanceof Node && (menu.contains(target) || button.contains(target)))) setOpen(false);
        };
        // In the top layer, no scrolling table cuts it off.
        menu.showPopover();
        follow();
        menu.querySelector("button")?.focus();
        addEventListener("scroll", follow, true);
        addEventListener("resize", follow);
        addEventListener("pointerdown", dismiss);
        return () => {
            removeEventListener("scroll", follow, true);
            removeEventListener("resize", follow);
            removeEventListener("pointerdown", dismiss);
        };
    }, [isOpen]);
    if (!items.length) return null;

    const close = () => {
        opener.current?.focus();
        setOpen(false);
    };
    const onKeyDown = (event: KeyboardEvent) => {
        const buttons = [...(list.current?.querySelectorAll("button") ?? [])];
        const at = buttons.findIndex((button) => button === document.activeElement);
        const next = { ArrowDown: (at + 1) % buttons.length, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
        if (next !== undefined) buttons.at(next)?.focus();
        if (event.key === "Escape" || event.key === "Tab") close();
        if (next !== undefined || event.key === "Escape") event.preventDefault();
    };
    return (
        <>
            <button
                ref={opener}
                type="button"
                class="icon-button more"
                aria-label={label}
                aria-haspopup="menu"
                aria-expanded={isOpen}
                onClick={() => setOpen(!isOpen)}
                onKeyDown={(event) => {
                    if (event.key !== "ArrowDown") return;
                    event.preventDefault();
                    setOpen(true);
                }}
            >
                <Icon name="more" />
            </button>
            {isOpen && (
                <div ref={list} popover="manual" role="menu" aria-label={label} onKeyDown={onKeyDown}>
                    {items.map(({ title, onSelect, danger }) => (
                        <button
                            key={title}
                            type="button"
                            role="menuitem"
                            tabIndex={-1}
                            class={danger ? "danger" : undefined}
                            onClick={() => {
                                close();
                                onSelect();
                            }}
                        >
                            {title}
                        </button>
                    ))}
                </div>
            )}
        </>
    );
}
