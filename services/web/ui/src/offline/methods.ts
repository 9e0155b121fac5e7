// Answers JMAP reads from the copy. It throws for all that the copy does not know: a guess could send a draft twice.
import { distinct } from "../compose/addresses";
import { fitting } from "../contacts/correspondents";
import { findRole, type Role } from "../mail/mailboxes";
import { NEWEST_FIRST } from "../mail/order";
import { withoutOverrides } from "../mail/text";
import { type Index, readContent } from "./copy";
import { compile } from "./filter";

interface Arguments {
  ids?: string[];
  properties?: string[];
  filter?: { inMailbox?: string };
  sort?: unknown;
  collapseThreads?: boolean;
  text?: string;
  position?: number;
  limit?: number;
  sampleSize?: number;
  maxBodyValueBytes?: number;
}
export type Invocation = [name: string, arguments: object, id: string];

/** The server has no such state, so the next load from there is complete. */
const STATE = "offline";

function unknown(): never {
  throw new Error("The copy cannot answer this");
}

/** Only for the list. An action on a whole folder must not take the copy for all of it. */
function query({ mailboxIds, emails }: Index, given: Arguments): object {
  const { filter = {}, position, sort } = given;
  const isList = position !== undefined && JSON.stringify(sort) === JSON.stringify(NEWEST_FIRST);
  if (!isList || (filter.inMailbox && !mailboxIds.includes(filter.inMailbox))) unknown();
  const all = emails.filter(compile(filter)).sort((a, b) => Date.parse(b.receivedAt) - Date.parse(a.receivedAt));
  const found = all.filter(
    (email) => !given.collapseThreads || email === all.find((it) => it.threadId === email.threadId),
  );
  const ids = found.map(({ id }) => id).slice(position);
  return { ids: ids.slice(0, given.limit), total: found.length, queryState: STATE };
}

async function email({ emails }: Index, id: string, given: Arguments): Promise<object> {
  const properties = given.properties ?? unknown();
  const summary = emails.find((other) => other.id === id) ?? unknown();
  // A row shows each property that it gets, such as the size.
  const pick = (from: object): object =>
    Object.fromEntries(["id", ...properties].map((name) => [name, name in from ? Reflect.get(from, name) : unknown()]));
  if (properties.every((name) => name in summary)) return pick(summary);
  const whole = { ...((await readContent(id)) ?? unknown()), ...summary };
  const needsAllText = properties.includes("bodyValues") && !given.maxBodyValueBytes;
  if (needsAllText && Object.values(whole.bodyValues).some(({ isTruncated }) => isTruncated)) unknown();
  return pick(whole);
}

function thread({ threads }: Index, id: string, { properties, sampleSize }: Arguments): object {
  const found = threads.find((other) => other.id === id) ?? unknown();
  return properties || (found.omitted && !sampleSize) ? unknown() : found;
}

/** Recipients, and then senders: anyone can send mail under any name. */
function addresses({ emails }: Index, { text = "", limit }: Arguments): object {
  const isIn = (role: Role) => compile({ inMailbox: findRole(role)?.id ?? "" });
  const recipients = emails.filter(isIn("sent")).flatMap(({ to, cc }) => [to ?? [], cc ?? []].flat());
  const senders = [...emails.filter(isIn("inbox")), ...emails.filter(isIn("archive"))].flatMap(
    ({ from }) => from ?? [],
  );
  const found = distinct([...recipients, ...senders].filter(fitting(text))).slice(0, limit);
  return { list: found.map(({ name, email }) => ({ name: name && withoutOverrides(name), email })) };
}

async function run(index: Index, method: string, given: Arguments): Promise<object> {
  const ids = [...new Set(given.ids)];
  if (method === "Email/query") return query(index, given);
  if (method === "Address/shared") return { shared: index.shared };
  if (method === "Address/query") return addresses(index, given);
  if (method === "Address/complete" || method === "SearchSnippet/get") return { list: [] };
  if (method === "Thread/get") return { list: ids.map((id) => thread(index, id, given)), state: STATE };
  if (method === "Email/get")
    return { list: await Promise.all(ids.map((id) => email(index, id, given))), state: STATE };
  return { ...(index.lists[method] ?? unknown()), state: STATE };
}

/** Evaluates the path of a result reference (RFC 8620 section 3.7). */
function follow(value: unknown, [step, ...rest]: string[]): unknown {
  if (step === undefined) return value;
  if (step === "*") return (value as unknown[]).flatMap((item) => follow(item, rest));
  return follow((value as Record<string, unknown>)[step], rest);
}

export async function respond(index: Index, calls: Invocation[]): Promise<Invocation[]> {
  const responses: Invocation[] = [];
  for (const [method, given, id] of calls) {
    if (/^(?:Email|Mailbox)\/changes$/.test(method)) return [["error", { type: "cannotCalculateChanges" }, id]];
    const resolved = Object.entries(given).map(([name, value]) =>
      name.startsWith("#")
        ? [name.slice(1), follow(responses[Number(value.resultOf)]?.[1], value.path.split("/").slice(1))]
        : [name, value],
    );
    responses.push([method, await run(index, method, Object.fromEntries(resolved)), id]);
  }
  return responses;
}
