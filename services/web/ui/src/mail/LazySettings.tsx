import type { JSX } from "preact";
import { useLoad } from "../shared/hooks";
import { common } from "../shared/messages";
import { Await } from "../shared/Status";

async function load() {
  try {
    return await import("../settings/Settings");
  } catch {
    throw new Error(common.offline);
  }
}

export function LazySettings(): JSX.Element {
  // A browser does not repeat a failed import, and an upgrade renames the file: only a reload helps.
  const loaded = { ...useLoad(load), reload: () => location.reload() };
  return <Await value={loaded}>{({ Settings }) => <Settings />}</Await>;
}
