import { compose } from "../compose";
import { parseMailto } from "../compose/mailtoUrl";

/** Opens the composer instead of the system's mail client if the click is on a mailto link. */
export function onLinkClick(event: MouseEvent): void {
  const request = parseMailto((event.target as Element).closest("a")?.getAttribute("href") ?? "");
  if (!request) return;
  event.preventDefault();
  compose(request);
}
