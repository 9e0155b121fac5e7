// Requests that block the page. They are only for `beforeprint`, after which the browser does not wait.
import { refusal } from "../shared/http";
import { JmapError, session } from "./client";

export function requestTextNow(method: string, path: string, body?: unknown): string {
  const request = new XMLHttpRequest();
  request.open(method, path, false);
  request.setRequestHeader("X-Requested-With", "postino");
  if (body) request.setRequestHeader("Content-Type", "application/json");
  request.send(body ? JSON.stringify(body) : null);
  if (request.status !== 200) throw refusal(request.status, request.responseText);
  return request.responseText;
}

export function callNow<T>(method: string, given: object): T {
  const { accountId, using } = session();
  const methodCalls = [[method, { accountId, ...given }, "0"]];
  const [[name, result]] = JSON.parse(requestTextNow("POST", "/jmap/api", { using, methodCalls })).methodResponses;
  if (name === "error") throw new JmapError(result);
  return result;
}
