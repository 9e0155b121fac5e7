import type { ComponentType, JSX } from "preact";
import { useLoad } from "../shared/hooks";
import { common } from "../shared/messages";
import { Await } from "../shared/Status";

/** A page whose script is not part of the first load. */
export function lazy<P extends object>(load: () => Promise<ComponentType<P>>): (props: P) => JSX.Element {
  return function Lazy(props) {
    const loaded = useLoad(() => load().catch(() => Promise.reject(new Error(common.offline))));
    // A browser does not repeat a failed import.
    return <Await value={{ ...loaded, reload: () => location.reload() }}>{(Page) => <Page {...props} />}</Await>;
  };
}
