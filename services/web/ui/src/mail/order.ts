// The orders of the list, as sorts of Email/query (RFC 8621 section 4.4.2).

export const NEWEST_FIRST = [{ property: "receivedAt", isAscending: false }];
const by = (property: string, isAscending: boolean) => [{ property, isAscending }, ...NEWEST_FIRST];

export const ORDERS = {
  newest: NEWEST_FIRST,
  oldest: [{ property: "receivedAt", isAscending: true }],
  from: by("from", true),
  to: by("to", true),
  subject: by("subject", true),
  size: by("size", false),
};
export type Order = keyof typeof ORDERS;

export const parseOrder = (text: string | null): Order =>
  Object.hasOwn(ORDERS, text ?? "") ? (text as Order) : "newest";
