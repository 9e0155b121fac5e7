import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { count, GIB, size } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { Notice } from "../../shared/Status";
import { isGlobal, may, url } from "../api";
import { Facts } from "../Figures";
import { Input } from "../Input";
import { text } from "../messages";
import type { DomainDetails } from "../types";

export const own = messages("domainLimitsPage", {
  title: "Limits",
  change: "Change limits",
  none: "This domain has no limits.",
  full: "This domain has reached its storage limit, so its new mail is deferred.",
  quota: "Maximum quota per account",
  storage: "Total storage",
  recipients: "Remote recipients per day",
  inGib: (label: string) => `${label} in GiB`,
  of: (used: string, limit: string) => `${used} of ${limit}`,
  noLimit: "Leave it empty for no limit.",
  lowered: "Higher quotas are lowered to it.",
});

function change({ name, limits }: DomainDetails, onDone: () => void): void {
  const field = { kind: "number", hint: own.noLimit, isOptional: true } as const;
  const shown = (limit = 0, unit = 1): string => String(limit / unit || "");
  ask({
    title: `${own.title}: ${name}`,
    body: (
      <>
        <Input {...field} label={text.accounts} name="accounts" value={shown(limits?.accounts)} />
        <Input
          {...field}
          label={own.inGib(own.quota)}
          hint={`${own.lowered} ${own.noLimit}`}
          name="quota"
          value={shown(limits?.maxQuotaBytes, GIB)}
        />
        <Input {...field} label={own.inGib(own.storage)} name="storage" value={shown(limits?.storageBytes, GIB)} />
        <Input {...field} label={own.recipients} name="recipients" value={shown(limits?.dailyRecipients)} />
      </>
    ),
    submit: common.save,
    onSubmit: (value) => {
      const whole = (input: string, unit = 1): number => Math.ceil(Number(value(input)) * unit);
      return request("PUT", url(["domains", name, "limits"]), {
        accounts: whole("accounts"),
        maxQuotaBytes: whole("quota", GIB),
        storageBytes: whole("storage", GIB),
        dailyRecipients: whole("recipients"),
      }).then(onDone);
    },
  });
}

/** Domain administrators see the limits, and global administrators also change them. */
export function DomainLimits({ details, onDone }: { details: DomainDetails; onDone: () => void }): JSX.Element {
  const { limits } = details;
  return (
    <>
      <div class="page-head">
        <h2>{own.title}</h2>
        {isGlobal() && may() && <Button onClick={() => change(details, onDone)}>{own.change}</Button>}
      </div>
      {limits?.storageFull && <Notice tone="danger">{own.full}</Notice>}
      {limits ? (
        <div class="card account-facts">
          <Facts
            facts={[
              [text.accounts, limits.accounts && own.of(count(details.accounts), count(limits.accounts))],
              [own.quota, limits.maxQuotaBytes && size(limits.maxQuotaBytes)],
              [own.storage, limits.storageBytes && own.of(size(limits.usedStorageBytes), size(limits.storageBytes))],
              [own.recipients, limits.dailyRecipients && count(limits.dailyRecipients)],
            ]}
          />
        </div>
      ) : (
        <p class="card muted no-rows">{own.none}</p>
      )}
    </>
  );
}
