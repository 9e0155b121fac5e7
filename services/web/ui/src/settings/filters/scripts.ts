// An account's Sieve scripts on the server (RFC 9661).
import { signal } from "@preact/signals";
import { downloadUrl, upload } from "../../jmap/blobs";
import { call, JmapError, set } from "../../jmap/client";
import type { GetResponse } from "../../jmap/types";
import { requestText } from "../../shared/http";
import { t } from "./messages";
import { plan, planRename, type Script } from "./plan";
import { generate, type Rule } from "./sieve";

const TYPE = "application/sieve";

export interface Scripts {
  /** Each change names this state, so that it fails if another client has changed a script. */
  state: string;
  list: Script[];
}

export async function loadScripts(): Promise<Scripts> {
  const { state, list } = await call<GetResponse<Script & { blobId: string }>>("SieveScript/get");
  const scripts: Script[] = [];
  for (const { id, name, isActive, blobId } of list) {
    scripts.push({ id, name, isActive, source: await requestText("GET", downloadUrl(blobId, "script.sieve", TYPE)) });
  }
  return { state, list: scripts };
}

export async function changeScripts({ state }: Scripts, change: object): Promise<void> {
  try {
    await set("SieveScript", { ifInState: state, ...change });
  } catch (error) {
    const type = error instanceof JmapError && error.failure.type;
    if (type === "stateMismatch") throw new Error(t.changedElsewhere);
    throw type === "alreadyExists" ? new Error(t.nameTaken) : error;
  }
}

interface Put {
  /** Absent for a new script. */
  id: string | undefined;
  name: string;
  source: string;
  activate: boolean;
}

export async function putScript(seen: Scripts, { id, name, source, activate }: Put): Promise<void> {
  const { blobId } = await upload(new Blob([source], { type: TYPE }));
  const change = id ? { update: { [id]: { blobId } } } : { create: { script: { name, blobId } } };
  await changeScripts(seen, { ...change, ...(activate && { onSuccessActivateScript: id ?? "#script" }) });
}

/** Stores the rules and makes them run. The script that was active keeps running. */
export function saveRules(seen: Scripts, rules: Rule[]): Promise<void> {
  const { own, name, program, isRunning } = plan(seen.list);
  return putScript(seen, { id: own?.id, name, source: generate({ ...program, rules }), activate: !isRunning });
}

/** Counts the changes that `followRename` has made. */
export const renames = signal(0);

/** Gives the builder's rules a mailbox's new path. Returns the hand-written scripts that still have the old one. */
export async function followRename(from: string, to: string): Promise<string[]> {
  const seen = await loadScripts();
  const { rewritten, outdated } = planRename(seen.list, from, to);
  if (rewritten.length === 0) return outdated;
  const update: Record<string, object> = {};
  for (const { id, source } of rewritten) {
    update[id] = { blobId: (await upload(new Blob([source], { type: TYPE }))).blobId };
  }
  await changeScripts(seen, { update });
  renames.value++;
  return outdated;
}
