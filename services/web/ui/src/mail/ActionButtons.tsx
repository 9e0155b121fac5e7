import type { JSX } from "preact";
import { IconButton } from "../shared/Button";
import { Menu, type MenuItem } from "../shared/Menu";
import { isPhone } from "../shared/theme";
import type { Target } from "./actions";
import { t } from "./messages";
import { triage } from "./triage";

export function ActionButtons({ target, more = [] }: { target: Target; more?: MenuItem[] }): JSX.Element {
  const { archive, remove, read, unread, snooze, moveTo, junk, star, labels } = triage(target);
  // An open conversation is being marked as read.
  const markRead = target.selectedIn && read;
  const buttons = [archive, remove, markRead || unread, !isPhone.value && snooze, moveTo];
  const items = [isPhone.value && snooze, junk, star, labels, markRead && unread, ...more];
  return (
    <div class="action-buttons">
      {buttons.map((it, at) => it && <IconButton key={at} icon={it.icon} label={it.label} onClick={it.run} />)}
      {items.some(Boolean) && <Menu label={t.more} items={items} />}
    </div>
  );
}
