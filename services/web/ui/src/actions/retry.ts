// The one rule for retries.

/** After an outage or a fault, the request may have been carried out. A refusal is final. */
export type Verdict = "outage" | "fault" | "refusal";

/** A request that always makes the server fail must not block its lane. */
export const MAX_FAULTS = 5;

/** No response, or that of a proxy without a server behind it. */
export const isUnreachable = (status: number): boolean => status === 0 || (status >= 502 && status <= 504);

/** `kind` is the problem's type, or the name of a JMAP limit. */
export function judgeStatus(status: number, kind: string): Verdict {
  const isBusy = status === 408 || status === 429 || kind.startsWith("maxConcurrent");
  if (isUnreachable(status) || isBusy || kind === "unauthenticated") return "outage";
  return status >= 500 ? "fault" : "refusal";
}

/** For the error of a JMAP method or object. "superseded": another tab has used a higher sequence number. */
export function judgeFailure(type: string): Verdict {
  if (type === "serverUnavailable" || type === "superseded") return "outage";
  return type.startsWith("server") ? "fault" : "refusal";
}

/** The pause after this many failed attempts. */
export const pauseMs = (tries: number): number => Math.min(125 * 2 ** tries, 4000);

/** Each timeout doubles the next, so that a slow request finishes at last. */
export const timeoutMs = (lane: string, timeouts: number): number =>
  (lane === "urgent" ? 2000 : lane === "slow" ? 60_000 : 15_000) * 2 ** Math.min(timeouts, 5);
