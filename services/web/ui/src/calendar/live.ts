import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { onChangeAnywhere } from "../jmap/push";
import { type Loaded, useLoad } from "../shared/hooks";
import { agenda } from "./api";

const RETRY_MS = 10_000;
const revision = signal(0);

export function refresh(): void {
  revision.value++;
}

onChangeAnywhere("Agenda", refresh);

/** Calls a method that writes. A refusal also refreshes the page, since it may come from a change elsewhere. */
export const change: typeof agenda = (method, given) => agenda(method, given).finally(refresh);

/** As `useLoad`, and loads again after a failure or a change of any calendar. */
export function useLive<T>(load: () => Promise<T>, key = ""): Loaded<T> {
  // An import pushes many changes. Those that come during a load cause one more load.
  const progress = useRef({ running: 0, revision: 0 }).current;
  const loaded = useLoad(() => {
    progress.running++;
    progress.revision = revision.peek();
    return load().finally(() => {
      progress.running--;
      setTimeout(catchUp);
    });
  }, key);
  function catchUp(): void {
    if (progress.running === 0 && progress.revision !== revision.peek()) loaded.reload();
  }
  useEffect(() => revision.subscribe(catchUp), []);
  useEffect(() => {
    const timer = loaded.error ? setInterval(loaded.reload, RETRY_MS) : undefined;
    return () => clearInterval(timer);
  }, [loaded.error]);
  return loaded;
}
