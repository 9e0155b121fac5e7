import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { ask, toastError } from "../../shared/overlays";
import { Await } from "../../shared/Status";
import { may, url, useGet } from "../api";
import { Input } from "../Input";
import { text } from "../messages";
import { showSecret } from "../oneTime";
import { removal } from "../remove";
import { type Column, Table } from "../Table";
import type { Schemas } from "../types";

export const own = messages("applicationPage", {
  title: "Mail from applications",
  keys: "API keys",
  noKeys: "This account has no API keys.",
  addKey: "New API key",
  keyOnce: "Copy this key now. It cannot be shown again. It can send as this account, but not read its mail.",
  keyRemoval: "Applications that use this key can no longer send.",
  created: "Created",
  used: "Last used",
  webhooks: "Webhooks",
  noWebhooks: "This account has no webhooks.",
  addWebhook: "New webhook",
  url: "URL",
  secretOnce: "Copy this signing secret now. It cannot be shown again.",
  webhookRemoval: "The events that wait for this webhook are dropped.",
  suppressions: "Suppressed recipients",
  noSuppressions: "No recipient is suppressed.",
  turnOn: "Turn suppression on",
  turnOff: "Turn suppression off",
  off: "Suppression is off, so these recipients get mail.",
  reason: "Reason",
  bounce: "Bounce: gets no mail",
  complaint: "Complaint: gets no bulk mail",
  lifting: "Applications can send to this recipient again.",
  next: "Next page",
});

/** An account's API keys, webhooks and suppressions. */
export function Application({ address }: { address: string }): JSX.Element {
  const [after, setAfter] = useState<string>();
  const loaded = useGet<Schemas["Application"]>(["accounts", address, "application"], { after });
  const route = (...path: string[]): string => url(["accounts", address, ...path]);
  const add = (title: string, list: string, name: string, label: string, note: string): JSX.Element | false => {
    const onSubmit = async (value: (name: string) => string): Promise<void> => {
      const { secret } = await request<Schemas["IssuedSecret"]>("POST", route(list), { [name]: value(name).trim() });
      showSecret(`${title}: ${address}`, note, secret, title);
      loaded.reload();
    };
    const run = (): void => ask({ title, body: <Input label={label} name={name} />, submit: text.add, onSubmit });
    return (
      may() && (
        <Button icon={Plus} onClick={run}>
          {title}
        </Button>
      )
    );
  };
  const removing = <T,>(list: string, consequence: string, id: (row: T) => string, name = id): Column<T> => ({
    title: text.actions,
    kind: "actions",
    cell: (row) => (
      <Menu
        label={text.actionsFor(name(row))}
        items={[removal(name(row), consequence, route(list, id(row)), loaded.reload)]}
      />
    ),
  });
  const turn = (enabled: boolean): void =>
    void request("PUT", route("suppression"), { enabled }).then(loaded.reload, toastError);
  const created: Column<{ createdAt: number }> = {
    title: own.created,
    kind: "short",
    cell: (row) => dateTime(row.createdAt),
  };
  return (
    <section class="stack" aria-label={own.title}>
      <Await value={loaded}>
        {({ apiKeys, webhooks, suppression, suppressions, next }) => (
          <>
            <div class="page-head">
              <h2>{own.keys}</h2>
              {add(own.addKey, "api-keys", "name", text.name, own.keyOnce)}
            </div>
            <Table
              label={own.keys}
              rows={apiKeys}
              id={(row) => row.name}
              empty={own.noKeys}
              columns={[
                { title: text.name, cell: (row) => row.name },
                created,
                { title: own.used, kind: "short", cell: (row) => (row.usedAt ? dateTime(row.usedAt) : "") },
                removing<Schemas["ApiKey"]>("api-keys", own.keyRemoval, (row) => row.name),
              ]}
            />
            <div class="page-head">
              <h2>{own.webhooks}</h2>
              {add(own.addWebhook, "webhooks", "url", own.url, own.secretOnce)}
            </div>
            <Table
              label={own.webhooks}
              rows={webhooks}
              id={(row) => row.id}
              empty={own.noWebhooks}
              columns={[
                { title: own.url, cell: (row) => row.url },
                created,
                removing<Schemas["Webhook"]>(
                  "webhooks",
                  own.webhookRemoval,
                  (row) => row.id,
                  (row) => row.url,
                ),
              ]}
            />
            <div class="page-head">
              <h2>{own.suppressions}</h2>
              {may() && <Button onClick={() => turn(!suppression)}>{suppression ? own.turnOff : own.turnOn}</Button>}
            </div>
            {!suppression && suppressions.length > 0 && <p class="muted">{own.off}</p>}
            <Table
              label={own.suppressions}
              rows={suppressions}
              id={(row) => row.address}
              empty={own.noSuppressions}
              columns={[
                { title: text.address, cell: (row) => row.address },
                { title: own.reason, cell: (row) => (row.reason === "complaint" ? own.complaint : own.bounce) },
                created,
                removing<Schemas["Suppression"]>("suppressions", own.lifting, (row) => row.address),
              ]}
            />
            {next && (
              <Button class="more" onClick={() => setAfter(next)}>
                {own.next}
              </Button>
            )}
          </>
        )}
      </Await>
    </section>
  );
}
