import { HttpError, isExpired, request } from "../shared/http";
import { common } from "../shared/messages";
import type { Failure, SetResponse } from "./types";

export interface Session {
  accountId: string;
  using: string[];
  maxSizeUpload: number;
  maxSizeAttachments: number;
  maxObjectsInGet: number;
  maxObjectsInSet: number;
  /** For Web Push (RFC 9749). Undefined if the server does not offer it. */
  applicationServerKey: string | undefined;
}

const CORE = "urn:ietf:params:jmap:core";
const MAIL = "urn:ietf:params:jmap:mail";
const VAPID = "urn:ietf:params:jmap:webpush-vapid";

interface SessionObject {
  capabilities: {
    [CORE]: Pick<Session, "maxSizeUpload" | "maxObjectsInGet" | "maxObjectsInSet">;
    [VAPID]?: { applicationServerKey: string };
  };
  accounts: Record<string, { accountCapabilities: { [MAIL]: { maxSizeAttachmentsPerEmail: number } } }>;
  primaryAccounts: { [MAIL]: string };
}

type Invocation = [name: string, arguments: unknown, id: string];

interface Exchange {
  methodCalls: unknown[];
  methodResponses: Invocation[];
}

let current: Session | undefined;
/** Responses that came with the session. */
let prefetched: Exchange[] = [];

/** Equal values give equal text. */
const canonical = (value: unknown): string =>
  JSON.stringify(value, (_, member) =>
    member?.constructor === Object ? Object.entries(member).sort(([a], [b]) => (a < b ? -1 : 1)) : member,
  );

/** The page preloads this. A process of the previous release does not have the route. */
async function fetchStart(): Promise<{ session: SessionObject; exchanges: Exchange[] }> {
  try {
    return await request("GET", "/jmap/start");
  } catch (error) {
    if (error instanceof HttpError && error.status === 401) throw error;
    return { session: await request("GET", "/jmap/session"), exchanges: [] };
  }
}

/**
 * Fetches the session, which everything else here needs, and then runs `load`. The responses for the inbox come
 * with the session, so the calls of `load` need no further request.
 */
export async function connect(load: () => Promise<void>): Promise<void> {
  const { session: found, exchanges } = await fetchStart();
  const accountId = found.primaryAccounts[MAIL];
  current = {
    ...found.capabilities[CORE],
    accountId,
    // An older process of the same cluster would refuse VAPID, and no method needs it.
    using: Object.keys(found.capabilities).filter((name) => name !== VAPID),
    applicationServerKey: found.capabilities[VAPID]?.applicationServerKey,
    maxSizeAttachments: found.accounts[accountId]?.accountCapabilities[MAIL].maxSizeAttachmentsPerEmail ?? 0,
  };
  prefetched = exchanges;
  try {
    await load();
  } finally {
    prefetched = [];
  }
}

export function session(): Session {
  if (!current) throw new Error("JMAP is not connected");
  return current;
}

export class JmapError extends Error {
  constructor(readonly failure: Failure) {
    super(failure.type === "serverUnavailable" ? common.unavailable : (failure.description ?? failure.type));
  }
}

/** Whether a request may work if it is repeated. It may have been carried out already. */
export function isTemporary(error: unknown): boolean {
  if (error instanceof HttpError) return error.isTemporary;
  return error instanceof JmapError && error.failure.type.startsWith("server");
}

export type Call = [method: string, arguments: object];

/** A result reference to the call at this index of the batch. */
export function ref(index: number, name: string, path: string): object {
  return { resultOf: String(index), name, path };
}

/** Throws the first error, also that of an implicit call. */
async function responsesTo(calls: Call[]): Promise<Invocation[]> {
  const { accountId, using } = session();
  const methodCalls = calls.map(([method, given], index) => [method, { accountId, ...given }, String(index)]);
  const known = prefetched.find((exchange) => canonical(exchange.methodCalls) === canonical(methodCalls));
  const { methodResponses } =
    known ?? (await request<Pick<Exchange, "methodResponses">>("POST", "/jmap/api", { using, methodCalls }));
  const failure = methodResponses.find(([name]) => name === "error")?.[1] as Failure | undefined;
  // Another tab has logged in to another account.
  if (failure?.type === "accountNotFound") isExpired.value = true;
  if (failure) throw new JmapError(failure);
  return methodResponses;
}

/** Runs calls in one request and returns their results. Throws the first error, also that of an implicit call. */
export async function batch<T extends unknown[]>(...calls: { [K in keyof T]: Call }): Promise<T> {
  const methodResponses = await responsesTo(calls);
  return calls.map((_, index) => methodResponses.find(([, , id]) => id === String(index))?.[1]) as T;
}

export async function call<T>(method: string, given: object = {}): Promise<T> {
  const [result] = await batch<[T]>([method, given]);
  return result;
}

/** Also returns the result of the implicit `/set` that follows the call (RFC 8621 section 7.5). */
export async function callWithImplicit<T>(method: string, given: object): Promise<[T, SetResponse | undefined]> {
  const [own, implicit] = await responsesTo([[method, given]]);
  return [own?.[1] as T, implicit?.[1] as SetResponse | undefined];
}

/** A `/set` that throws if any object is refused. */
export async function set<T = { id: string }>(type: string, given: object): Promise<SetResponse<T>> {
  const response = await call<SetResponse<T>>(`${type}/set`, given);
  const [failure] = Object.values({ ...response.notCreated, ...response.notUpdated, ...response.notDestroyed });
  if (failure) throw new JmapError(failure);
  return response;
}
