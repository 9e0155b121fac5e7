// Evaluates the filter of an Email/query on stored mail (RFC 8621 section 4.4.1).
import type { Email } from "../jmap/types";
import type { Filter } from "../mail/search";

export type Searched = Pick<Email, "id" | "mailboxIds" | "keywords"> & { hasAttachment?: boolean };
type Test = (email: Searched) => boolean;

function condition([name, value]: [string, unknown]): Test {
  switch (name) {
    case "inMailbox":
      return ({ mailboxIds }) => Object.hasOwn(mailboxIds, value as string);
    case "inMailboxOtherThan":
      return ({ mailboxIds }) => Object.keys(mailboxIds).some((id) => !(value as string[]).includes(id));
    case "hasKeyword":
    case "notKeyword":
      return ({ keywords }) => Object.hasOwn(keywords, (value as string).toLowerCase()) === (name === "hasKeyword");
    case "hasAttachment":
      return ({ hasAttachment }) => hasAttachment === value;
    case "emailIds":
      return ({ id }) => (value as string[]).includes(id);
    default:
      throw new Error(`The copy cannot search by ${name}`);
  }
}

/** Throws for a search of text or dates. Its few results would pass for all. */
export function compile(filter: Filter): Test {
  const { operator, conditions } = filter as { operator?: string; conditions?: Filter[] };
  const tests = conditions?.map(compile) ?? Object.entries(filter).map(condition);
  if (operator === "OR") return (email) => tests.some((test) => test(email));
  return (email) => tests.every((test) => test(email) !== (operator === "NOT"));
}
