import assert from "node:assert/strict";
import { test } from "node:test";
import { type Context, type Filter, parseSearch } from "../mail/search";
import { compile, type Searched } from "./filter";

test("stored mail answers searches by star, label and folder, but not by text", () => {
  const emails: Searched[] = [
    { id: "a", mailboxIds: { inbox: true }, keywords: { $flagged: true, $seen: true } },
    { id: "b", mailboxIds: { inbox: true }, keywords: { work: true } },
    { id: "c", mailboxIds: { trash: true }, keywords: { $flagged: true } },
  ];
  const context: Context = {
    find: (name) => (name === "trash" ? name : undefined),
    findKeywords: (name) => [name],
    hidden: ["trash"],
    addresses: [],
    now: 0,
  };
  const search = (text: string): string =>
    emails
      .filter(compile((parseSearch(text, context) as { filter: Filter }).filter))
      .map(({ id }) => id)
      .join("");
  const known = {
    "is:starred": "a",
    "label:Work": "b",
    "-is:unread": "a",
    "is:read OR label:work": "ab",
    "in:trash": "c",
  };
  for (const [text, ids] of Object.entries(known)) assert.equal(search(text), ids, text);
  assert.throws(() => search("is:starred lunch"), /cannot search/);
});
