import type { ComponentType, JSX } from "preact";
import { useLoad } from "../shared/hooks";
import { Await } from "../shared/Status";

/** A page whose script is not part of the first load. */
export function lazy<P extends object>(load: () => Promise<ComponentType<P>>): (props: P) => JSX.Element {
  return function Lazy(props) {
    return <Await value={useLoad(load)}>{(Page) => <Page {...props} />}</Await>;
  };
}
