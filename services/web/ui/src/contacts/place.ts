import { href, navigate, route } from "../shared/router";

/** The query of `#/contacts`. `view` is "colleagues" or "deleted"; `card` is an id, or a colleague's address. */
export type Place = Partial<Record<"view" | "account" | "book" | "group" | "card", string>>;

export const place = (): Place => Object.fromEntries(route.value.query);

/** The link to the list of a place. */
export const listHref = ({ view, account, book, group }: Place): string =>
  href(["contacts"], { view, account, book, group });

export const openCard = (card: string | undefined, within = place()): void =>
  navigate(href(["contacts"], { ...within, card }));
