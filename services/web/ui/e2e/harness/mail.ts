import { randomUUID } from "node:crypto";
import type { Account, Postino } from "./server";

export interface Message {
  /** "Name <address>" or an address. The name may have any characters. */
  from: string;
  to?: string;
  cc?: string;
  subject: string;
  text?: string;
  html?: string;
  /** With `cid`, an image of the HTML. */
  files?: { name: string; type: string; content: string | Buffer; cid?: string }[];
  id?: string;
  /** Message ids, oldest first. */
  references?: string[];
  headers?: string[];
}

const base64 = (content: string | Buffer): string => Buffer.from(content).toString("base64");

function words(text: string): string {
  if (/^[\w ]*$/.test(text)) return text;
  return (text.match(/.{1,11}/gsu) ?? []).map((piece) => `=?utf-8?b?${base64(piece)}?=`).join("\r\n ");
}

const mailbox = (text: string): string =>
  text.replace(/^(.*) (<[^<]*>)$/s, (_, name, path) => `${words(name)} ${path}`);
const addressOf = (text: string): string => /<([^<]*)>$/.exec(text)?.[1] ?? text;

function leaf(type: string, content: string | Buffer, ...fields: string[]): string {
  const body = base64(content).replace(/.{76}/g, "$&\r\n");
  return [`Content-Type: ${type}`, "Content-Transfer-Encoding: base64", ...fields, "", body].join("\r\n");
}

function multipart(subtype: string, parts: string[]): string {
  if (parts.length === 1) return parts.join("");
  const boundary = `${subtype}-boundary`;
  const body = parts.map((part) => `--${boundary}\r\n${part}\r\n`).join("");
  return `Content-Type: multipart/${subtype}; boundary="${boundary}"\r\n\r\n${body}--${boundary}--`;
}

/** The RFC 5322 text of a message. */
export function compose(message: Message): string {
  const { text, html, files = [], references = [] } = message;
  const part = ({ name, type, content, cid }: (typeof files)[number]): string => {
    const encoded = Buffer.from(name).toString("hex").replace(/../g, "%$&");
    const disposition = `Content-Disposition: ${cid ? "inline" : "attachment"}; filename*=utf-8''${encoded}`;
    return leaf(type, content, disposition, ...(cid ? [`Content-ID: <${cid}>`] : []));
  };
  const images = files.filter((file) => file.cid).map(part);
  const bodies = [
    ...(text !== undefined || !html ? [leaf("text/plain; charset=utf-8", text ?? "")] : []),
    ...(html ? [multipart("related", [leaf("text/html; charset=utf-8", html), ...images])] : []),
  ];
  const fields = [
    `From: ${mailbox(message.from)}`,
    message.to && `To: ${message.to}`,
    message.cc && `Cc: ${message.cc}`,
    `Subject: ${words(message.subject)}`,
    `Date: ${new Date().toUTCString().replace("GMT", "+0000")}`,
    `Message-ID: <${message.id ?? `${randomUUID()}@remote.test`}>`,
    references.length > 0 && `In-Reply-To: <${references.at(-1)}>`,
    references.length > 0 && `References: ${references.map((id) => `<${id}>`).join(" ")}`,
    ...(message.headers ?? []),
    "MIME-Version: 1.0",
  ];
  const content = multipart("mixed", [
    multipart("alternative", bodies),
    ...files.filter((file) => !file.cid).map(part),
  ]);
  return `${fields.filter(Boolean).join("\r\n")}\r\n${content}\r\n`;
}

/** Delivers a message to the account. The senders of bank.test and shop.test are verified. */
export async function deliver(server: Postino, account: Account, message: Message): Promise<void> {
  const from = addressOf(message.from);
  const source = /@(bank|shop)\.test$/.test(from) ? "127.0.0.2" : undefined;
  await server.deliver({ from, to: [account.address], source }, compose({ to: account.address, ...message }));
}
