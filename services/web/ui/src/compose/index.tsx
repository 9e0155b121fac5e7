// The part of the composer that the first load contains.
import { signal } from "@preact/signals";
import type { ComponentType, JSX } from "preact";
import { useEffect } from "preact/hooks";
import type { Address } from "../jmap/types";
import { toastError } from "../shared/overlays";
import { beforeLogout } from "../shared/session";
import { localCopies } from "./local";
import { holdKeys } from "./typeAhead";

export type ComposeRequest =
  | { kind: "new"; to?: Address[]; cc?: Address[]; subject?: string; text?: string }
  | { kind: "reply" | "replyAll" | "replyList" | "forward" | "forwardAttached" | "draft"; emailId: string };

const Dock = signal<ComponentType | null>(null);
let loaded: typeof import("./Dock") | undefined;

async function load(): Promise<typeof import("./Dock")> {
  loaded = await import("./Dock");
  Dock.value = loaded.Dock;
  return loaded;
}

/** Opens a composer. It reports its own errors. */
export function compose(request: ComposeRequest): void {
  const release = holdKeys();
  load()
    .then(({ open }) => open(request))
    .catch(toastError)
    // The composer renders and takes the focus first.
    .finally(() => setTimeout(release));
}

beforeLogout.add(() => loaded?.closeAll());

/** A browser does not repeat a failed import, so the composer loads soon after the mailbox, while the server answers. */
const PRELOAD_MS = 3000;

/** Renders the open composers, and reopens the drafts that a closed tab had not saved. Needs the JMAP session. */
export function Composers(): JSX.Element | null {
  useEffect(() => {
    const start = (): Promise<void> => load().then(({ recover }) => recover());
    const timer = setTimeout(() => start().catch(() => undefined), localCopies().length ? 0 : PRELOAD_MS);
    return () => clearTimeout(timer);
  }, []);
  return Dock.value && <Dock.value />;
}
