import type { JSX } from "preact";
import { messages } from "../shared/i18n";
import { elapsed } from "./duration";
import type { Schemas } from "./types";

export const steps = messages("delaySteps", {
  client: "Upload by the client",
  checks: "Recipient checks and rules",
  authentication: "Sender checks",
  filter: "Content filter",
  store: "Store",
  failover: "Failover",
  turn: "Behind other mail",
  site_limit: "Limit for the remote site",
  hold: "On hold",
  retry: "Waiting for a retry",
  dns: "DNS",
  connect: "Connecting",
  greeting: "Greeting",
  handshake: "EHLO, TLS and login",
  signing: "Signing",
  mail: "MAIL command",
  rcpt: "RCPT commands",
  data: "Sending the data",
  end_of_data: "Final reply",
  other: "Other",
});

/** The time from MAIL to an outcome: its total, a bar, and the same parts as text. */
export function Delay({ delay }: { delay: Schemas["Delay"] }): JSX.Element {
  const names: Record<string, string | undefined> = steps;
  return (
    <div class="delay">
      <strong>{elapsed(delay.total_ms)}</strong>
      <div class="delay-bar" aria-hidden>
        {delay.parts.map(({ phase, step, ms }) => (
          <i key={step} class={`series-${phase}`} style={{ width: `${(ms / delay.total_ms) * 100}%` }} />
        ))}
      </div>
      <div class="legend">
        {delay.parts.map(({ phase, step, ms, detail }) => (
          <p key={step} class="row">
            <i class={`series-${phase}`} />
            {names[step] ?? step}
            {detail && ` (${detail})`}: {elapsed(ms)}
          </p>
        ))}
      </div>
    </div>
  );
}
