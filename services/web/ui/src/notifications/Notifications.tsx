import type { JSX } from "preact";
import { session } from "../jmap/client";
import { Check } from "../settings/Check";
import { Section } from "../settings/Section";
import { useAction } from "../shared/hooks";
import { messages } from "../shared/i18n";
import { Notice } from "../shared/Status";
import { isOn, isSupported, turnOff, turnOn } from "./subscription";

export const t = messages("notifications", {
  title: "Notifications",
  about: "They also come while Postino is closed, until you log out on this device.",
  label: "Notify me of new mail and reminders on this device",
  blocked: "The browser blocks notifications from this site. Allow them in its site settings.",
  unsupported: "This browser cannot show notifications. On an iPhone or iPad, first add Postino to the Home Screen.",
});

/** The section of the settings. */
export function Notifications(): JSX.Element | null {
  const action = useAction();
  if (!session().applicationServerKey) return null;
  if (!isSupported()) return <Section title={t.title} about={t.unsupported} />;
  async function toggle(isWanted: boolean): Promise<void> {
    if (!isWanted) await turnOff();
    else if (!(await turnOn())) throw new Error(t.blocked);
  }
  return (
    <Section title={t.title} about={t.about}>
      <Check label={t.label} checked={isOn.value} onChange={(isWanted) => action.run(() => toggle(isWanted))} />
      {action.error && <Notice tone="danger">{action.error}</Notice>}
    </Section>
  );
}
