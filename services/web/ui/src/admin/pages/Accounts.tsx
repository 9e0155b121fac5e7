import { ArchiveRestore, Plus, Upload } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { count, GIB, size } from "../../shared/format";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { common } from "../../shared/messages";
import { ask, toast, toastError } from "../../shared/overlays";
import { href, navigate } from "../../shared/router";
import { isGlobal, may, url, usePaged } from "../api";
import { EndingKeys } from "../apiKeys";
import { Filters, filters } from "../Filters";
import { Checkbox, Input, Select } from "../Input";
import { text } from "../messages";
import { converting, offboarding } from "../offboarding";
import { passwordReset, showPassword } from "../oneTime";
import { Page } from "../Page";
import { renaming } from "../rename";
import { zoning } from "../roomZone";
import { State } from "../State";
import { securing } from "../secure";
import { PagedTable } from "../Table";
import type { Account, Schemas } from "../types";
import { DirectoryWarning } from "./AccountSource";
import { removeAccount } from "./RemovedAccounts";

export const own = messages("accountsPage", {
  add: "Add account",
  kind: "Type",
  person: "Person",
  shared: "Shared mailbox, without a login",
  room: "Room, which accepts invitations by itself",
  setName: "Set display name",
  of: (used: string, limit: string) => `${used} of ${limit}`,
  setPassword: "Set permanent password",
  generated: "Leave it empty to generate a password that the user must change at the first login.",
  revoke: "Also revoke the app passwords",
  setQuota: "Set quota",
  storageLimit: "Storage in GiB",
  noLimit: "Leave it empty for no limit.",
  setLimits: "Set sending limits",
  hourly: "Remote recipients per hour",
  daily: "Remote recipients per day",
  usualLimit: "Leave it empty for the server’s limit. 0 is no limit.",
  disable: "Disable logins",
  enable: "Enable logins",
});

interface Props {
  account: Account;
  onDone: () => void;
  onRemoved?: () => void;
}

export function Actions({ account, onDone, onRemoved = onDone }: Props): JSX.Element {
  const { address, quota, limits, disabled, shared } = account;
  async function put(part: string, body: object): Promise<void> {
    await request("PUT", url(["accounts", address, part]), body);
    toast({ text: common.saved });
    onDone();
  }
  const setPassword = (): void =>
    ask({
      title: `${own.setPassword}: ${address}`,
      body: (
        <>
          <DirectoryWarning address={address} />
          <EndingKeys address={address} />
          <Input label={common.password} name="password" kind="password" />
          <Checkbox label={own.revoke} name="revoke" />
        </>
      ),
      submit: common.save,
      onSubmit: (value) =>
        put("password", { password: value("password"), revokeAppPasswords: Boolean(value("revoke")) }),
    });
  const setName = (): void =>
    ask({
      title: `${own.setName}: ${address}`,
      body: <Input label={text.displayName} name="name" value={account.name} isOptional />,
      submit: common.save,
      onSubmit: (value) => put("name", { name: value("name").trim() }),
    });
  const limit = { kind: "number", hint: own.noLimit, isOptional: true } as const;
  const setQuota = (): void =>
    ask({
      title: `${own.setQuota}: ${address}`,
      body: (
        <>
          <Input {...limit} label={own.storageLimit} name="storage" value={String(quota.bytes / GIB || "")} />
          <Input {...limit} label={text.messages} name="messages" value={String(quota.messages || "")} />
        </>
      ),
      submit: common.save,
      onSubmit: (value) =>
        put("quota", {
          bytes: Math.ceil(Number(value("storage")) * GIB),
          messages: Math.ceil(Number(value("messages"))),
        }),
    });
  const recipients = { ...limit, hint: own.usualLimit };
  const setLimits = (): void =>
    ask({
      title: `${own.setLimits}: ${address}`,
      body: (
        <>
          <Input {...recipients} label={own.hourly} name="hourly" value={String(limits?.hourlyRecipients ?? "")} />
          <Input {...recipients} label={own.daily} name="daily" value={String(limits?.dailyRecipients ?? "")} />
        </>
      ),
      submit: common.save,
      onSubmit: (value) => {
        const whole = (input: string): number | null => (value(input) ? Math.ceil(Number(value(input))) : null);
        return put("limits", { hourlyRecipients: whole("hourly"), dailyRecipients: whole("daily") });
      },
    });
  const reset = !shared && passwordReset(address, onDone);
  if (!may()) return <>{reset && <Menu label={text.actionsFor(address)} items={[reset]} />}</>;
  return (
    <Menu
      label={text.actionsFor(address)}
      items={[
        reset,
        !shared && { label: own.setPassword, run: setPassword },
        { label: own.setQuota, run: setQuota },
        isGlobal() && { label: own.setLimits, run: setLimits },
        { label: own.setName, run: setName },
        renaming("account", address),
        !shared && {
          label: disabled ? own.enable : own.disable,
          run: () => put("disabled", { disabled: !disabled }).catch(toastError),
        },
        !!account.room && zoning(address),
        converting(account, onDone),
        !account.room && offboarding(address, onDone),
        securing(address, onDone),
        { label: text.remove, isDestructive: true, run: () => removeAccount(address, onRemoved) },
      ]}
    />
  );
}

export function AccountState({ account }: { account: Account }): JSX.Element {
  const kind = account.room ? "room" : "shared";
  return (
    <span class="badges">
      <State
        name={account.shared && account.state === "active" ? kind : account.disabled ? "disabled" : account.state}
      />
      {account.held && <State name="legalHold" />}
    </span>
  );
}

export function usage(account: Account, unit: "bytes" | "messages", format: (value: number) => string): string {
  const used = account.usage ? format(account.usage[unit]) : "–";
  return account.quota[unit] ? own.of(used, format(account.quota[unit])) : used;
}

function NewAccount(): JSX.Element {
  const [kind, setKind] = useState("person");
  return (
    <>
      <Input label={common.address} name="address" />
      <Input label={text.displayName} name="name" isOptional />
      <Select
        label={own.kind}
        name="kind"
        options={{ person: own.person, shared: own.shared, room: own.room }}
        onChange={setKind}
      />
      {kind === "person" && (
        <Input label={common.password} name="password" kind="password" hint={own.generated} isOptional />
      )}
    </>
  );
}

export function Accounts(): JSX.Element {
  const list = usePaged<Account>(["accounts"], { q: filters().q });
  const add = (): void =>
    ask({
      title: own.add,
      body: <NewAccount />,
      submit: text.add,
      onSubmit: async (value) => {
        const user = { address: value("address").trim(), name: value("name").trim() || undefined };
        if (value("kind") === "person" && !value("password")) {
          showPassword(user.address, await request<Schemas["IssuedPassword"]>("POST", url(["users"]), user));
        } else {
          await request("POST", url(["accounts"]), {
            ...user,
            password: value("password"),
            shared: value("kind") === "shared" || undefined,
            room: value("kind") === "room" || undefined,
          });
        }
        list.reload();
      },
    });
  const buttons = (
    <>
      <Button icon={ArchiveRestore} onClick={() => navigate(href(["accounts", "removed"]))}>
        {text.removedAccounts}
      </Button>
      {may() && (
        <>
          <Button icon={Upload} onClick={() => navigate(href(["accounts", "import"]))}>
            {text.importAccounts}
          </Button>
          <Button variant="primary" icon={Plus} onClick={add}>
            {own.add}
          </Button>
        </>
      )}
    </>
  );
  return (
    <Page title={text.accounts} actions={buttons} least="read-only" source={list}>
      <Filters fields={{ q: text.addressOrName }} />
      <PagedTable
        label={text.accounts}
        list={list}
        id={(row) => row.address}
        columns={[
          { title: text.address, cell: ({ address }) => <a href={href(["accounts", address])}>{address}</a> },
          { title: text.name, cell: (row) => row.name },
          { title: text.state, kind: "short", cell: (row) => <AccountState account={row} /> },
          { title: text.messages, kind: "number", cell: (row) => usage(row, "messages", count) },
          { title: text.storage, kind: "number", cell: (row) => usage(row, "bytes", size) },
          {
            title: text.actions,
            kind: "actions",
            least: "help-desk",
            cell: (row) => <Actions account={row} onDone={list.reload} />,
          },
        ]}
      />
    </Page>
  );
}
