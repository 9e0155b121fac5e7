import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { common } from "../../shared/messages";
import { ask } from "../../shared/overlays";
import { href, navigate } from "../../shared/router";
import { items, url } from "../api";
import { Input, Select } from "../Input";
import { text } from "../messages";
import { removal } from "../remove";
import type { Schemas } from "../types";

export const own = messages("groupForm", {
  add: "Add group",
  members: "Members",
  membersHint: "Accounts, groups and outside addresses, separated by commas.",
  addMembers: "Add members",
  senders: "Accepts mail from",
  named: "Named senders",
  namedHint: "Accounts and groups, separated by commas.",
  anyone: "Anyone",
  internal: "Authenticated users",
  removal: "Mail for this address will be refused, and the members lose what is shared with the group.",
  leaving: "The member no longer gets the group’s mail, or what is shared with the group.",
  kind: "Type",
  account: "Account",
  group: "Group",
  outside: "Outside address",
  unconfirmed: "Unconfirmed: gets only mail until added again",
});

export type GroupEntry = Schemas["Group"];

const policies = (): Record<string, string> => ({
  anyone: own.anyone,
  internal: own.internal,
  members: own.members,
  named: own.named,
});
const isAddress = (sender: string): boolean => sender.includes("@");

export const sendersText = ({ senders }: GroupEntry): string =>
  senders.map((sender) => policies()[sender] ?? sender).join(", ") || own.named;

function Fields({ old }: { old?: GroupEntry }): JSX.Element {
  const senders = old?.senders ?? ["internal"];
  const [policy, setPolicy] = useState(senders.find((sender) => !isAddress(sender)) ?? "named");
  return (
    <>
      {!old && <Input label={common.address} name="address" />}
      <Input label={text.displayName} name="name" value={old?.name} isOptional />
      {!old && <Input label={own.members} name="members" hint={own.membersHint} isOptional />}
      <Select label={own.senders} name="policy" value={policy} options={policies()} onChange={setPolicy} />
      {(policy === "members" || policy === "named") && (
        <Input
          label={own.named}
          name="named"
          hint={own.namedHint}
          value={senders.filter(isAddress).join(", ")}
          isOptional={policy === "members" || senders.length === 0}
        />
      )}
    </>
  );
}

/** An unchanged list is left out, which keeps its entries in other domains. */
function settingsOf(value: (name: string) => string, old?: GroupEntry): Schemas["GroupChange"] {
  const senders = [value("policy"), ...items(value("named"))].filter((sender) => sender !== "named");
  return {
    name: value("name").trim(),
    senders: String(senders) === String(old?.senders) ? undefined : senders,
  };
}

export function addGroup(): void {
  ask({
    title: own.add,
    body: <Fields />,
    submit: text.add,
    onSubmit: async (value) => {
      const address = value("address").trim();
      await request("POST", url(["groups"]), { address, members: items(value("members")), ...settingsOf(value) });
      navigate(href(["groups", address]));
    },
  });
}

interface Props {
  group: GroupEntry;
  onDone: () => void;
  onRemoved?: () => void;
}

export function GroupActions({ group, onDone, onRemoved = onDone }: Props): JSX.Element {
  const path = url(["groups", group.address]);
  const edit = (): void =>
    ask({
      title: group.address,
      body: <Fields old={group} />,
      submit: common.save,
      onSubmit: (value) => request("PATCH", path, settingsOf(value, group)).then(onDone),
    });
  return (
    <Menu
      label={text.actionsFor(group.address)}
      items={[{ label: text.edit, run: edit }, removal(group.address, own.removal, path, onRemoved)]}
    />
  );
}
