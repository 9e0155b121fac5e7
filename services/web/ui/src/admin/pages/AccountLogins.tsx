import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { Notice } from "../../shared/Status";
import { may, url } from "../api";
import { CopyButton } from "../CopyButton";
import { Facts } from "../Figures";
import { Input } from "../Input";
import { text } from "../messages";
import { removal } from "../remove";
import { Table } from "../Table";
import type { Schemas } from "../types";
import { RecentLogins } from "./RecentLogins";

export const own = messages("accountLoginsPage", {
  logins: "Logins",
  last: "Last login",
  around: (time: string) => `${time}, or up to an hour later`,
  never: "None recorded",
  oneTime: "One-time password, not yet changed",
  totp: "Two-step login",
  on: "On (TOTP)",
  off: "Off",
  reset: "Reset TOTP",
  resetting:
    "The password alone then opens this account, and its web sessions end. Make sure that its owner asked for this.",
  passwords: "App passwords",
  none: "This account has no app passwords.",
  add: "New app password",
  created: "Created",
  once: "Copy this password now. It cannot be shown again.",
  removal: "Mail clients that use this password can no longer log in.",
});

interface Props {
  address: string;
  logins: Schemas["AccountLogins"];
  onDone: () => void;
}

/** An account's last login, TOTP and app passwords. */
export function AccountLogins({ address, logins, onDone }: Props): JSX.Element {
  const [issued, setIssued] = useState<string>();
  const path = ["accounts", address, "app-passwords"];
  const reset = (): void =>
    ask({
      title: `${own.reset}: ${address}`,
      body: own.resetting,
      submit: own.reset,
      isDestructive: true,
      onSubmit: () => request("DELETE", url(["accounts", address, "totp"])).then(onDone),
    });
  const add = (): void =>
    ask({
      title: own.add,
      body: <Input label={text.name} name="name" />,
      submit: text.add,
      onSubmit: async (value) => {
        setIssued((await request<Schemas["IssuedPassword"]>("POST", url(path), { name: value("name") })).password);
        onDone();
      },
    });
  return (
    <>
      <div class="page-head">
        <h2>{own.logins}</h2>
        {logins.totp && may() && <Button onClick={reset}>{own.reset}</Button>}
      </div>
      <section class="card account-facts" aria-label={own.logins}>
        <Facts
          facts={[
            [own.last, logins.lastLoginAt ? own.around(dateTime(logins.lastLoginAt)) : own.never],
            [own.totp, logins.totp ? own.on : own.off],
            [common.password, logins.oneTimePassword && own.oneTime],
          ]}
        />
      </section>
      <RecentLogins address={address} />
      <div class="page-head">
        <h2>{own.passwords}</h2>
        {may() && (
          <Button icon={Plus} onClick={add}>
            {own.add}
          </Button>
        )}
      </div>
      <div role="status">
        {issued && (
          <Notice tone="success">
            <p>{own.once}</p>
            <div class="row">
              <code>{issued}</code>
              <CopyButton value={issued} name={own.add} />
            </div>
          </Notice>
        )}
      </div>
      <Table
        label={own.passwords}
        rows={logins.appPasswords}
        id={(row) => row.name}
        empty={own.none}
        columns={[
          { title: text.name, cell: (row) => row.name },
          { title: own.created, kind: "short", cell: (row) => dateTime(row.createdAt) },
          {
            title: text.actions,
            kind: "actions",
            least: "help-desk",
            cell: ({ name }) => (
              <Menu label={text.actionsFor(name)} items={[removal(name, own.removal, url([...path, name]), onDone)]} />
            ),
          },
        ]}
      />
    </>
  );
}
