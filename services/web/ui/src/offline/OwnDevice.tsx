import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { sharedId } from "../jmap/accounts";
import { Check } from "../settings/Check";
import { Section } from "../settings/Section";
import { useLoad } from "../shared/hooks";
import { messages } from "../shared/i18n";
import { toastError } from "../shared/overlays";
import { Notice } from "../shared/Status";
import { me } from "../shared/session";
import { forgetDevice, OWNER, owner, workerUrl } from "./device";
import { resumeOffline } from "./index";

export const t = messages("offline", {
  title: "Offline",
  about:
    "On your own device, you can read, answer and file recent mail without a connection. Anyone who uses the device can read it. Logging out erases it. Without “Keep me logged in”, so does the end of the session, which lasts at most 12 hours.",
  label: "This is my own device",
  storing: "Storing mail…",
  stored: "Recent mail is available offline.",
});

/** The section of the settings. */
export function OwnDevice(): JSX.Element | null {
  const [isOwn, setOwn] = useState(owner() !== null);
  const outcome = useLoad(resumeOffline, String(isOwn)).data?.outcome.value;
  if (sharedId || !navigator.serviceWorker || !navigator.locks) return null;
  async function toggle(isWanted: boolean): Promise<void> {
    if (isWanted) {
      localStorage.setItem(OWNER, me.value?.address ?? "");
      setOwn(true);
      await (await resumeOffline())?.restart();
      return;
    }
    await forgetDevice();
    setOwn(false);
    // Without a connection the worker stays as it is, and has no mail to serve.
    await navigator.serviceWorker.register(workerUrl()).catch(() => undefined);
  }
  return (
    <Section title={t.title} about={t.about}>
      <Check label={t.label} checked={isOwn} onChange={(isWanted) => toggle(isWanted).catch(toastError)} />
      {isOwn && typeof outcome === "object" && <Notice tone="warning">{outcome.error}</Notice>}
      {isOwn && typeof outcome !== "object" && (
        <p class="muted" role="status">
          {outcome ? t.stored : t.storing}
        </p>
      )}
    </Section>
  );
}
