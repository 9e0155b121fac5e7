// During an upgrade, a request for an asset may reach a process of the other release, which does not have it.

const MOST_MISSES = 24;
const MOST_FAILURES = 3;

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Also puts the asset into the browser's cache. It is "gone" if no process has it. */
export async function fetchAsset(url: string): Promise<Response | "gone" | "unreachable"> {
  for (let [misses, failures] = [0, 0]; failures < MOST_FAILURES; await pause(10 * misses + 100 * failures)) {
    try {
      const response = await fetch(url);
      await response.clone().arrayBuffer();
      if (response.ok) return response;
      if (response.status !== 404) failures++;
      // Since 0.5.0, a process redirects the browser many times before it answers 404.
      else misses += response.redirected ? MOST_MISSES / 2 : 1;
      if (misses >= MOST_MISSES) return "gone";
    } catch {
      failures++;
    }
  }
  return "unreachable";
}
