import type { Address } from "../jmap/types";
import { isValid } from "./addresses";

export const LIST_POST = "header:List-Post:asURLs";

/** The address to which a message's mailing list takes posts (RFC 2369 section 3.4). */
export function listAddress(email: { [LIST_POST]: string[] | null }): Address | undefined {
  const paths = (email[LIST_POST] ?? []).flatMap((url) => /^mailto:([^?]+)/i.exec(url)?.[1] ?? []);
  // Unlike decodeURIComponent, this accepts a stray "%".
  const decode = (path: string) => new URLSearchParams(`to=${path.replace(/[+&]/g, encodeURIComponent)}`).get("to");
  return paths.map((path) => ({ name: null, email: decode(path) ?? "" })).find(isValid);
}
