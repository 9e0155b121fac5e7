import { signal } from "@preact/signals";
import { isUnreachable, judgeStatus, type Verdict } from "../actions/retry";
import { common } from "./messages";
import { fetchReply, HEADERS, type Reply, TIMEOUT_MS, takePreloaded } from "./preload";

/** Whether the last request failed to reach the server. */
export const isOffline = signal(false);
/** Set when the server answers that the session has ended. */
export const isExpired = signal(false);

/** A failed request. `message` is for the user. */
export class HttpError extends Error {
  constructor(
    /** 0: no response, so the request may have been carried out. */
    readonly status: number,
    /** The last part of the problem's type, such as "code-required", or the name of a JMAP limit. */
    readonly kind: string,
    detail?: string,
  ) {
    const known: Record<string, string> = {
      "invalid-credentials": common.wrongCredentials,
      "invalid-code": common.wrongCode,
      throttled: common.throttled,
      unauthenticated: common.expired,
    };
    super(known[kind] ?? (status === 0 ? common.offline : (detail ?? common.unavailable)));
  }

  get verdict(): Verdict {
    return judgeStatus(this.status, this.kind);
  }
}

/** Errors of requests have their own verdict. Any other error is final. */
export const verdictOf = (error: unknown): Verdict => (error as { verdict?: Verdict } | null)?.verdict ?? "refusal";

/** The error for a response with this status and body. */
export function refusal(status: number, body: string): HttpError {
  let problem: { type?: string; detail?: string; limit?: string } = {};
  try {
    problem = JSON.parse(body) ?? {};
  } catch {
    // A proxy's error page.
  }
  const kind = problem.type?.split(":").pop() ?? "";
  if (kind === "unauthenticated") isExpired.value = true;
  return new HttpError(status, kind === "limit" ? (problem.limit ?? kind) : kind, problem.detail);
}

interface Options {
  timeoutMs?: number;
  onTimeout?: () => void;
  signal?: AbortSignal;
  headers?: Record<string, string>;
}

/** Undefined if no response has arrived. */
async function send(
  method: string,
  path: string,
  body: unknown,
  { timeoutMs = TIMEOUT_MS, onTimeout, signal, headers }: Options,
): Promise<Reply | undefined> {
  signal?.throwIfAborted();
  // The oldest supported browsers lack AbortSignal.any.
  const [timeout, either] = [AbortSignal.timeout(timeoutMs), new AbortController()];
  for (const cause of [timeout, signal]) cause?.addEventListener("abort", () => either.abort(), either);
  const reply = await fetchReply(path, {
    method,
    headers: { ...HEADERS, ...(body !== undefined && { "Content-Type": "application/json" }), ...headers },
    body: body === undefined ? null : JSON.stringify(body),
    signal: either.signal,
  });
  if (reply) return reply;
  signal?.throwIfAborted();
  if (timeout.aborted) onTimeout?.();
  return undefined;
}

/** Returns the response's text, or throws an HttpError. `body` is sent as JSON. */
export async function requestText(
  method: string,
  path: string,
  body?: unknown,
  options: Options = {},
): Promise<string> {
  const reply = await ((method === "GET" && takePreloaded(path)) || send(method, path, body, options));
  isOffline.value = !reply || isUnreachable(reply.status);
  if (!reply) throw new HttpError(0, "");
  if (reply.status < 200 || reply.status > 299) throw refusal(reply.status, reply.text);
  return reply.text;
}

/** Can answer in place of the server, if the request that was `sent` fails or stalls. */
export const fallback: { answer?: (sent: Promise<string>, path: string, body: unknown) => Promise<string> } = {};

/** The same for a JSON response. An empty one is undefined. */
export async function request<T = void>(method: string, path: string, body?: unknown): Promise<T> {
  const sent = requestText(method, path, body);
  return parseJson(await (fallback.answer && method !== "DELETE" ? fallback.answer(sent, path, body) : sent));
}

export function parseJson<T>(text: string): T {
  try {
    return (text ? JSON.parse(text) : undefined) as T;
  } catch {
    // A proxy has answered with a page of its own.
    throw new HttpError(502, "");
  }
}

export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
