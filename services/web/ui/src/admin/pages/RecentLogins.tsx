import type { JSX } from "preact";
import { Button } from "../../shared/Button";
import { count, dateTime } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { ask } from "../../shared/overlays";
import { Await, Badge, Notice } from "../../shared/Status";
import { may, url, useGet } from "../api";
import { duration } from "../duration";
import { Select } from "../Input";
import { text } from "../messages";
import { Table } from "../Table";
import type { Schemas } from "../types";

export const own = messages("recentLoginsPage", {
  title: "Recent attempts",
  none: "No attempts are known. Failed ones are forgotten when the account’s shard changes its leader.",
  protocol: "Protocol",
  client: "Client address",
  attempts: "Attempts",
  accepted: "Accepted",
  wrongPassword: "Wrong password",
  wrongCode: "Wrong code",
  throttled: "Throttled",
  disabled: "Account disabled",
  waits: (time: string) => `Must wait ${time}`,
  accountWaits: (time: string) => `After many wrong passwords, new clients must wait ${time}.`,
  codeWaits: (time: string) => `After wrong codes, the next one must wait ${time}. Recovery codes still work.`,
  lift: "Lift the throttle",
  lifting: "The client may log in to this account again. Choose only an address that is the user’s.",
  all: "All throttled clients",
});

type Login = Schemas["RecentLogin"];

function wait(ms: number): string {
  const unit = ms > 60_000 ? 60_000 : 1000;
  return duration(Math.ceil(ms / unit) * unit);
}

function Outcome({ login }: { login: Login }): JSX.Element {
  const names: Record<string, string> = {
    accepted: own.accepted,
    "wrong-password": own.wrongPassword,
    "wrong-code": own.wrongCode,
    throttled: own.throttled,
    disabled: own.disabled,
  };
  return (
    <span class="badges">
      <Badge tone={login.outcome === "accepted" ? "success" : "danger"}>{names[login.outcome] ?? login.outcome}</Badge>
      {login.wait > 0 && <Badge tone="warning">{own.waits(wait(login.wait))}</Badge>}
    </span>
  );
}

/** An account's recent logins and failures, with any throttling. */
export function RecentLogins({ address }: { address: string }): JSX.Element {
  const loaded = useGet<Schemas["RecentLogins"]>(["accounts", address, "logins"]);
  const throttled = loaded.data?.logins.filter((login) => login.wait > 0 || login.outcome === "throttled") ?? [];
  const clients = Object.fromEntries(throttled.map(({ client }) => [client, client]));
  const lift = (): void =>
    ask({
      title: `${own.lift}: ${address}`,
      body: <Select label={own.client} name="client" hint={own.lifting} options={{ ...clients, "": own.all }} />,
      submit: own.lift,
      onSubmit: (value) =>
        request("DELETE", url(["accounts", address, "throttle"], { client: value("client") })).then(loaded.reload),
    });
  const isThrottled = throttled.length > 0 || Boolean(loaded.data?.accountWait);
  return (
    <section class="stack" aria-label={own.title}>
      <div class="page-head">
        <h2>{own.title}</h2>
        {isThrottled && may("help-desk") && <Button onClick={lift}>{own.lift}</Button>}
      </div>
      <Await value={loaded}>
        {({ logins, accountWait, codeWait }) => (
          <>
            {accountWait > 0 && <Notice tone="warning">{own.accountWaits(wait(accountWait))}</Notice>}
            {codeWait > 0 && <Notice tone="warning">{own.codeWaits(wait(codeWait))}</Notice>}
            <Table
              label={own.title}
              rows={logins}
              empty={own.none}
              columns={[
                { title: text.time, kind: "short", cell: (login) => dateTime(login.at) },
                { title: own.protocol, cell: (login) => login.protocol.toUpperCase() },
                { title: own.client, cell: (login) => login.client },
                { title: text.result, cell: (login) => <Outcome login={login} /> },
                { title: own.attempts, kind: "number", cell: (login) => count(login.count) },
              ]}
            />
          </>
        )}
      </Await>
    </section>
  );
}
