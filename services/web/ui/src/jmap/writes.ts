// The methods that change something, and what their responses mean.
import type { Failure, SetResponse } from "./types";

export type Invocation = [name: string, arguments: unknown, id: string];

const WRITES =
  /\/(?:set\w*|copy|import|create|update|destroy|share|move|undo|answer|recover|restore|apply|trust|unsubscribe|withdraw)$/;

export const isWrite = (method: string): boolean => WRITES.test(method);

/** These handle many objects, or wait for another server. */
export const isSlow = (method: string): boolean => /\/(?:import|restore|unsubscribe)$/.test(method);

export const refusalsOf = ({ notCreated, notUpdated, notDestroyed }: SetResponse<unknown>): Failure[] =>
  Object.values({ ...notCreated, ...notUpdated, ...notDestroyed });

/** The errors of methods and of single objects. */
export const failuresOf = (responses: Invocation[]): Failure[] =>
  responses.flatMap(([name, result]) => (name === "error" ? (result as Failure) : refusalsOf(result as SetResponse)));

/**
 * A response without the errors that only show that an earlier copy of the call was carried out. Any call may be a
 * repeat: the browser sends a request again by itself when a reused connection breaks.
 */
export function asFirst(method: string, response: Invocation): Invocation {
  const [name, result, id] = response;
  if (name === "error") {
    const isDone = method.endsWith("/destroy") && (result as Failure).type === "notFound";
    return isDone ? [method, {}, id] : response;
  }
  const set = structuredClone(result) as SetResponse;
  for (const [key, { type }] of Object.entries(set.notDestroyed ?? {})) {
    if (type === "notFound") delete set.notDestroyed?.[key];
  }
  // A folder of that name, or a card with that UID, is the wanted one. A script of that name may have other rules.
  const isSame = name === "Mailbox/set" || name === "ContactCard/set";
  for (const [key, { existingId }] of Object.entries((isSame && set.notCreated) || {})) {
    if (typeof existingId !== "string") continue;
    set.created = { ...set.created, [key]: { id: existingId } };
    delete set.notCreated?.[key];
  }
  return [name, set, id];
}

/** The server files a sent email once. For a repeat, the implicit Email/set answers "superseded": that is success. */
export function withoutRefiling(responses: Invocation[]): Invocation[] {
  return responses.map(([name, result, id], at) => {
    const [method, own, ownId] = responses[at - 1] ?? [];
    const isImplicit = method === "EmailSubmission/set" && ownId === id && (own as SetResponse).created;
    return isImplicit && (result as Failure).type === "superseded" ? ["Email/set", {}, id] : [name, result, id];
  });
}
