import { request } from "../shared/http";
import { messages } from "../shared/i18n";
import type { MenuItem } from "../shared/Menu";
import { ask, toast } from "../shared/overlays";
import { href, navigate } from "../shared/router";
import { url } from "./api";
import { Input } from "./Input";
import type { Schemas } from "./types";

export const own = messages("rename", {
  rename: "Rename",
  newAddress: "New address",
  newDomain: "New domain",
  account: "Mail, filters and passwords stay. The old address becomes an alias, and the user logs in with the new one.",
  domain:
    "All addresses move to the new domain, and users log in with them. The old domain becomes an alias. Publish the new domain’s DNS records afterwards.",
  continues: "The rename continues in the background.",
});

/** The action that renames an account or a domain, and then opens its page. */
export function renaming(kind: "account" | "domain", name: string): MenuItem {
  const run = (): void =>
    ask({
      title: `${own.rename}: ${name}`,
      body: (
        <Input label={kind === "account" ? own.newAddress : own.newDomain} name="to" value={name} hint={own[kind]} />
      ),
      submit: own.rename,
      onSubmit: async (value) => {
        const to = value("to").trim();
        const progress = await request<Schemas["RenameProgress"] | undefined>(
          "POST",
          url([`${kind}s`, name, "rename"]),
          { to },
        );
        if (progress?.done === false) toast({ text: own.continues });
        navigate(href([`${kind}s`, to]));
      },
    });
  return { label: own.rename, run };
}
