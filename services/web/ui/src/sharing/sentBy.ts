/** The server adds it to the owner's copy of a delegate's message. */
export const SENT_BY = "X-Postino-Sent-By";

/** The delegate who sent a message. The server's field is above its `Received`, and a sender's own is below. */
export function sentBy(headers: { name: string; value: string }[]): string | undefined {
  const names = headers.map(({ name }) => name.toLowerCase());
  const at = names.indexOf(SENT_BY.toLowerCase());
  return at < names.indexOf("received") ? headers[at]?.value.trim() : undefined;
}
