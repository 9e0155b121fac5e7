import { ArrowDownUp, ListFilter } from "lucide-preact";
import type { JSX } from "preact";
import { IconButton } from "../shared/Button";
import { Menu } from "../shared/Menu";
import { navigate } from "../shared/router";
import { t } from "./messages";
import { ORDERS, type Order } from "./order";
import { isOutgoing, isUnreadOnly, listHref, openThreadId, order } from "./view";

/** The unread filter and the order. */
export function ListOptions(): JSX.Element {
  const unused = isOutgoing.value ? "from" : "to";
  const orders = (Object.keys(ORDERS) as Order[]).filter((name) => name !== unused);
  return (
    <div class="list-options">
      <IconButton
        icon={ListFilter}
        label={t.unreadOnly}
        aria-pressed={isUnreadOnly.value}
        onClick={() => navigate(listHref(openThreadId.value, { unreadOnly: !isUnreadOnly.value }))}
      />
      <Menu
        label={t.sort}
        icon={ArrowDownUp}
        class={order.value === "newest" ? "" : "is-active"}
        items={orders.map((name) => ({
          label: t.orders[name],
          isChecked: name === order.value,
          run: () => navigate(listHref(openThreadId.value, { sort: name })),
        }))}
      />
    </div>
  );
}
