// The places in the open conversation where a composer can be shown. The first load contains this.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

interface Inline {
  emailId: string;
  /** Its saved versions have this Message-ID. */
  draft: { readonly messageId: string };
  view: JSX.Element;
  onLeave: (hadFocus: boolean) => void;
}

/** The ids of the emails that have a slot. */
export const slots = signal<string[]>([]);
/** The composer that is shown below an email. */
export const inline = signal<Inline | null>(null);

export function ReplySlot({ emailId }: { emailId: string }): JSX.Element | null {
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    slots.value = [...slots.value, emailId];
    return () => {
      // An address that is being typed becomes a recipient when its field loses the focus.
      const focused = root.current?.querySelector<HTMLElement>(":focus");
      focused?.blur();
      if (inline.value?.emailId === emailId) inline.value.onLeave(Boolean(focused));
      slots.value = slots.value.filter((id) => id !== emailId);
    };
  }, [emailId]);
  return inline.value?.emailId === emailId ? <div ref={root}>{inline.value.view}</div> : null;
}
