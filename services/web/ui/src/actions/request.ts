import { parseJson, requestText } from "../shared/http";
import type { Attempt } from "./Queue";
import { timeoutMs } from "./retry";

/** One request of an action. The offline copy never answers it. */
export async function requestWithin<T = void>(
  { lane, signal, requests }: Attempt,
  method: string,
  path: string,
  body?: unknown,
  headers?: Record<string, string>,
): Promise<T> {
  const timeout = { timeoutMs: timeoutMs(lane, requests.timeouts), onTimeout: () => requests.timeouts++ };
  return parseJson(await requestText(method, path, body, { signal, headers, ...timeout }));
}
