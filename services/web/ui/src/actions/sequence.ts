// The server refuses a write with a lower number than its client's last one. So a late request undoes nothing.

import type { Attempt, Lane } from "./Queue";
import { judgeFailure } from "./retry";

/**
 * Numbers a write, and sends it. `send` gets the value of Postino-Sequence.
 * A repeat keeps its number: the server then creates nothing twice. `failures` are the types of a response's errors.
 */
export async function numbered<T extends { failures: string[] }>(
  { lane, requests }: Attempt,
  body: string,
  next: (lane: Lane) => string,
  send: (sequence: string) => Promise<T>,
): Promise<T> {
  const earlier = requests.unanswered?.body === body ? requests.unanswered : undefined;
  requests.unanswered = earlier ?? { body, sequence: next(lane) };
  const response = await send(requests.unanswered.sequence);
  const { failures } = response;
  const isDefinite = failures.every((type) => judgeFailure(type) === "refusal");
  if (isDefinite || failures.includes("superseded")) requests.unanswered = undefined;
  return response;
}
