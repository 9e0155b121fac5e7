import { parseList } from "./addresses";
import type { ComposeRequest } from "./index";

/** The URL that the browser opens for a mailto link. bundle.mjs has it too. A fragment survives the login. */
export const HANDLER = "/#/mailbox/inbox?mailto=%s";

/** The message that a mailto URL proposes (RFC 6068). Other fields, such as `attach` and `bcc`, are ignored. */
export function parseMailto(url: string): ComposeRequest | undefined {
  const [, addresses, query = ""] = /^mailto:([^?]*)(?:\?([^#]*))?/i.exec(url) ?? [];
  if (addresses === undefined) return undefined;
  // Unlike decodeURIComponent, this accepts a stray "%". A "+" is not a space.
  const fields = [...new URLSearchParams(`to=${addresses.replaceAll("&", "%26")}&${query}`.replaceAll("+", "%2B"))];
  const values = (name: string) => fields.filter(([key]) => key.toLowerCase() === name).map(([, value]) => value);
  const list = (name: string) => parseList(values(name).join(";"));
  return {
    kind: "new",
    to: list("to"),
    cc: list("cc"),
    subject: values("subject")[0] ?? "",
    text: values("body")[0] ?? "",
  };
}
