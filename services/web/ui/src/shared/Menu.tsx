import { Check, Ellipsis, type LucideIcon } from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "./Button";

export interface MenuItem {
  label: string;
  icon?: LucideIcon;
  isDestructive?: boolean;
  /** Set for one of several choices. */
  isChecked?: boolean;
  run: () => void;
}

interface Props {
  label: string;
  icon?: LucideIcon;
  class?: string;
  items: (MenuItem | false | null | undefined)[];
}

const MARGIN = 8;

export type Anchor = Pick<DOMRect, "left" | "top" | "bottom">;

/** Puts the menu under its anchor, or above it, inside the window. */
function place(menu: HTMLElement, anchor: Anchor): void {
  const own = menu.getBoundingClientRect();
  const fitsBelow = anchor.bottom + own.height + MARGIN <= innerHeight;
  menu.style.top = `${Math.max(MARGIN, fitsBelow ? anchor.bottom + 2 : anchor.top - own.height - 2)}px`;
  menu.style.left = `${Math.max(MARGIN, Math.min(anchor.left, innerWidth - own.width - MARGIN))}px`;
}

interface ListProps extends Pick<Props, "label" | "items"> {
  anchor: () => Anchor | undefined;
  /** Called for a choice and for Escape. It should return the focus. */
  onClose: () => void;
  /** Called when the focus has gone elsewhere. */
  onLeave: () => void;
}

/** An open menu. */
export function MenuList({ label, items, anchor, onClose, onLeave }: ListProps): JSX.Element {
  const menu = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const at = anchor();
    if (!menu.current || !at) return;
    place(menu.current, at);
    menu.current.querySelector("button")?.focus();
  }, []);

  function onKeyDown(event: KeyboardEvent): void {
    event.stopPropagation();
    const all = [...(menu.current?.querySelectorAll("button") ?? [])];
    const at = all.indexOf(document.activeElement as HTMLButtonElement);
    const next = { ArrowDown: (at + 1) % all.length, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
    if (event.key === "Escape") onClose();
    else if (next !== undefined) all.at(next)?.focus();
    else return;
    event.preventDefault();
  }

  return (
    <div
      ref={menu}
      class="menu"
      role="menu"
      aria-label={label}
      tabIndex={-1}
      onKeyDown={onKeyDown}
      onContextMenu={(event) => event.preventDefault()}
      onFocusOut={(event) => event.currentTarget.contains(event.relatedTarget as Node | null) || onLeave()}
    >
      {items
        .filter((item): item is MenuItem => Boolean(item))
        .map(({ label, icon: Icon, isDestructive, isChecked, run }) => (
          <button
            key={label}
            type="button"
            {...(isChecked === undefined ? { role: "menuitem" } : { role: "menuitemradio", "aria-checked": isChecked })}
            class={isDestructive ? "menu-item danger" : "menu-item"}
            onClick={() => {
              onClose();
              run();
            }}
          >
            {Icon && <Icon size={16} aria-hidden />}
            {isChecked !== undefined && <Check size={16} opacity={Number(isChecked)} aria-hidden />}
            <span class="truncate">{label}</span>
          </button>
        ))}
    </div>
  );
}

/** An icon button that opens a list of actions. */
export function Menu({ label, icon = Ellipsis, class: extra, items }: Props): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const button = useRef<HTMLButtonElement>(null);

  function close(): void {
    setOpen(false);
    button.current?.focus();
  }

  return (
    <>
      <IconButton
        ref={button}
        icon={icon}
        label={label}
        class={extra}
        aria-haspopup="menu"
        aria-expanded={isOpen}
        // Safari does not focus a button, so the menu would close and open again.
        onMouseDown={(event) => isOpen && event.preventDefault()}
        onClick={() => (isOpen ? close() : setOpen(true))}
      />
      {isOpen && (
        <MenuList
          label={label}
          items={items}
          anchor={() => button.current?.getBoundingClientRect()}
          onClose={close}
          onLeave={() => setOpen(false)}
        />
      )}
    </>
  );
}
