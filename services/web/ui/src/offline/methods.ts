// Answers JMAP reads from the copy. It throws for all that the copy does not know: a guess could send a draft twice.
import { NEWEST_FIRST } from "../mail/order";
import { type Index, readContent } from "./copy";

interface Arguments {
  ids?: string[];
  properties?: string[];
  filter?: { inMailbox?: string };
  sort?: unknown;
  collapseThreads?: boolean;
  calculateTotal?: boolean;
  position?: number;
  limit?: number;
  sampleSize?: number;
  maxBodyValueBytes?: number;
}
export type Invocation = [name: string, arguments: object, id: string];

/** The server has no such state, so the next load from there is complete. */
export const STATE = "offline";

function unknown(): never {
  throw new Error("The copy cannot answer this");
}

/** Only for the list. An action on a whole folder must not take the copy for all of it. */
function query({ mailboxIds, emails }: Index, given: Arguments): object {
  const { inMailbox = "", ...more } = given.filter ?? {};
  const isList = given.calculateTotal && JSON.stringify(given.sort) === JSON.stringify(NEWEST_FIRST);
  if (!isList || Object.keys(more).length || !mailboxIds.includes(inMailbox)) unknown();
  const all = emails
    .filter((email) => email.mailboxIds[inMailbox])
    .sort((a, b) => Date.parse(b.receivedAt) - Date.parse(a.receivedAt));
  const found = all.filter(
    (email) => !given.collapseThreads || email === all.find((it) => it.threadId === email.threadId),
  );
  const ids = found.map(({ id }) => id).slice(given.position);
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

async function run(index: Index, method: string, given: Arguments): Promise<object> {
  const ids = [...new Set(given.ids)];
  if (method === "Email/query") return query(index, given);
  if (method === "Address/shared") return { shared: index.shared };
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
