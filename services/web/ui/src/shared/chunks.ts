// Loads lazy modules. bundle.mjs turns each dynamic import into a call of `importChunk`.
import { fetchAsset } from "./assets";
import { HttpError } from "./http";
import { common } from "./messages";
import { toast } from "./overlays";

const MOST_IMPORTS = 4;
const DAY_MS = 86_400_000;
const modules = new Map<string, Promise<unknown>>();
/** The shared chunks of the modules that have loaded. */
const present = new Set<string>();
let retries = 0;
let withdrawOffer: (() => void) | undefined;

/** A reload keeps drafts, and the browser asks first if anything would be lost. */
function offerReload(): never {
  withdrawOffer?.();
  const action = { label: common.reload, run: () => location.reload() };
  withdrawOffer = toast({ text: common.outdated, action, durationMs: DAY_MS });
  // `toastError` adds no second toast for this kind.
  throw new DOMException(common.outdated, "AbortError");
}

async function download(names: string[]): Promise<void> {
  const results = await Promise.all(names.map((name) => fetchAsset(`/assets/${name}`)));
  if (results.includes("gone")) offerReload();
  if (results.includes("unreachable")) throw new HttpError(0, "");
}

/**
 * A document remembers a failed import by its URL. The module can get another URL, but the shared chunks that it
 * imports cannot. So they go into the browser's cache first.
 */
async function load(name: string, shared: string[]): Promise<unknown> {
  const missing = shared.filter((chunk) => !present.has(chunk));
  for (let tries = 0; tries < MOST_IMPORTS; tries++) {
    if (tries > 0 || missing.length > 0) await download([name, ...missing]);
    try {
      const module = await import(`/assets/${name}${tries > 0 ? `#${++retries}` : ""}`);
      for (const chunk of missing) present.add(chunk);
      return module;
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
    }
  }
  return offerReload();
}

function importChunk(name: string, ...shared: string[]): Promise<unknown> {
  const module = modules.get(name) ?? load(name, shared);
  modules.set(name, module);
  module.catch(() => modules.delete(name));
  return module;
}

Object.assign(globalThis, { importChunk });
