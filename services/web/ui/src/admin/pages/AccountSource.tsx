import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Button } from "../../shared/Button";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { ask } from "../../shared/overlays";
import { Notice } from "../../shared/Status";
import { may, url, useGet } from "../api";
import { Facts } from "../Figures";
import type { AccountDetails, Schemas } from "../types";

export const own = messages("accountSourcePage", {
  source: "Source",
  links: "Linked to",
  sso: "Single sign-on",
  local: "Local password",
  replaces: "Set; it replaces the directory’s",
  remove: "Use the directory’s password",
  removing: "The local password is removed, and the account’s sessions end.",
  adoption: "Adoption",
  guarded: "LDAP, SCIM and single sign-on link this account only with your consent.",
  allow: "Allow adoption",
  allowing: "The next user with this address gets the account and its mail. Make sure that it is the same person.",
  warning:
    "This is an LDAP user. A password that you set here replaces the directory’s until you remove it on the account’s page.",
});

const useSource = (address: string) => useGet<Schemas["AccountSource"]>(["accounts", address, "source"]);

/** Warns before a local password replaces the directory's. */
export function DirectoryWarning({ address }: { address: string }): JSX.Element | null {
  const source = useSource(address).data;
  return source?.ldap && !source.localPassword ? <Notice tone="warning">{own.warning}</Notice> : null;
}

/** The systems that manage an account. It shows nothing for an ordinary local account. */
export function AccountSource({ account }: { account: AccountDetails }): JSX.Element | null {
  const { address } = account;
  const { data: source, reload } = useSource(address);
  // The page loads the account again after each action, such as a new password.
  const first = useRef(account);
  useEffect(() => {
    if (account !== first.current) reload();
  }, [account]);
  if (!source) return null;
  const links = [source.ldap && "LDAP", source.scim && "SCIM", source.sso && own.sso].filter(Boolean).join(", ");
  if (!links && !source.needsConsent) return null;
  const replaces = source.ldap && source.localPassword;
  const confirm = (title: string, body: string, run: () => Promise<unknown>): void =>
    ask({
      title: `${title}: ${address}`,
      body,
      submit: title,
      isDestructive: true,
      onSubmit: () => run().then(reload),
    });
  const remove = (): void =>
    confirm(own.remove, own.removing, () => request("DELETE", url(["accounts", address, "password"])));
  const allow = (): void =>
    confirm(own.allow, own.allowing, () => request("PUT", url(["accounts", address, "adoption"]), { allowed: true }));
  return (
    <>
      <div class="page-head">
        <h2>{own.source}</h2>
        {may() && replaces && <Button onClick={remove}>{own.remove}</Button>}
        {may() && source.needsConsent && <Button onClick={allow}>{own.allow}</Button>}
      </div>
      <section class="card account-facts" aria-label={own.source}>
        <Facts
          facts={[
            [own.links, links],
            [own.local, replaces && own.replaces],
            [own.adoption, source.needsConsent && own.guarded],
          ]}
        />
      </section>
    </>
  );
}
