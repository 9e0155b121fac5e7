// Stores the page and its files, so that web mail starts without a connection.
import { fetchAsset } from "../shared/assets";
import { HttpError } from "../shared/http";
import { PAGE_CACHE } from "./caches";
import { workerUrl } from "./device";

async function download(path: string): Promise<Response> {
  const found = await fetchAsset(path);
  if (typeof found === "string") throw new HttpError(found === "gone" ? 404 : 0, "");
  return found;
}

/** Replaces an earlier release only when all files of the server's release are stored. */
export async function storePages(): Promise<void> {
  await navigator.serviceWorker.register(workerUrl());
  const [cache, page] = await Promise.all([caches.open(PAGE_CACHE), fetch("/")]);
  const list = /<meta name="files" content="(.+?)">/.exec(await page.clone().text())?.[1];
  if (!list) throw new HttpError(page.status, "");
  const files: string[] = await (await download(list)).json();
  const stored = new Map((await cache.keys()).map((key) => [new URL(key.url).pathname, key]));
  const missing = files.filter((path) => !stored.has(path));
  await Promise.all(missing.map(async (path) => cache.put(path, await download(path))));
  await cache.put("/", page);
  for (const [path, key] of stored) if (path !== "/" && !files.includes(path)) await cache.delete(key);
  await navigator.serviceWorker.ready;
}
