// An application that sends through Resend's Node SDK, and the reports that remote servers send about its mail.
import { type CreateEmailOptions, Resend } from "resend";
import { type Account, expect, type Postino, until } from "./harness";
import type { HttpsHost } from "./harness/https";

interface Event {
  type: string;
  data: { email_id: string; to: string[]; [name: string]: unknown };
}

/** The data of an SDK's result. Throws its error. */
export async function ok<T>(result: Promise<{ data: T | null; error: unknown }>): Promise<T> {
  const { data, error } = await result;
  if (!data) throw new Error(JSON.stringify(error));
  return data;
}

/** A new account with an API key and a webhook. */
export class Application {
  readonly sdk: Resend;
  readonly url: string;

  private constructor(
    private readonly server: Postino,
    private readonly host: HttpsHost,
    readonly account: Account,
    readonly key: string,
    private readonly webhookSecret: string,
  ) {
    this.url = `${server.url}/api/send`;
    this.sdk = new Resend(key, { baseUrl: this.url });
  }

  static async add(server: Postino, host: HttpsHost): Promise<Application> {
    const account = await server.addAccount("app");
    const add = async (kind: string, name: string): Promise<string> =>
      (await server.command(["account", kind, "add", account.address, name])).trim();
    const key = await add("api-key", "test");
    return new Application(server, host, account, key, await add("webhook", `${host.origin}/${account.address}`));
  }

  /** A message with these fields replaced. They need not be valid. */
  email(to: string | string[], fields: object = {}): CreateEmailOptions & { text: string; attachments?: never } {
    return { from: this.account.address, to, subject: "Order", text: "Thank you.", ...fields };
  }

  async send(to: string | string[], fields: object = {}): Promise<string> {
    return (await ok(this.sdk.emails.send(this.email(to, fields)))).id;
  }

  async state(id: string): Promise<string> {
    return (await ok(this.sdk.emails.get(id))).last_event;
  }

  /** Waits for an event. Returns it as the SDK has verified it, and the arguments of that check. */
  async event(id: string, type: string): Promise<Event & { request: object }> {
    const { headers, body } = await until(`${type} of ${id}`, () =>
      this.host.requests.find(({ path, body }) => {
        const event: Event = JSON.parse(body.toString());
        return path === `/${this.account.address}` && event.data.email_id === id && event.type === `email.${type}`;
      }),
    );
    const field = (name: string): string => String(headers[`svix-${name}`]);
    const request = {
      payload: body.toString(),
      headers: { id: field("id"), timestamp: field("timestamp"), signature: field("signature") },
      webhookSecret: this.webhookSecret,
    };
    return { ...(this.sdk.webhooks.verify(request) as unknown as Event), request };
  }

  /** Waits until remote.test has a message, and returns it. */
  async received(id: string): Promise<{ to: string[]; message: string }> {
    const field = `X-Postino-Reference: ${id}.`;
    return until(`${id} arrives`, () => this.server.remote.received.find(({ message }) => message.includes(field)));
  }

  /** Waits until a remote server has accepted a message, and returns its reference. */
  async reference(id: string): Promise<string> {
    await this.event(id, "delivered");
    return /^X-Postino-Reference: (\S+)/m.exec((await this.received(id)).message)?.[1] ?? "";
  }

  /** Delivers a DSN or an ARF report to the account. */
  async report(kind: "bounce" | "complaint", reference: string, recipient: string): Promise<void> {
    const type = kind === "bounce" ? "delivery-status" : "feedback-report";
    const fields = {
      bounce: `Reporting-MTA: dns; remote.test\n\nFinal-Recipient: rfc822; ${recipient}\nAction: failed\nStatus: 5.1.1`,
      complaint: `Feedback-Type: abuse\nUser-Agent: test/1\nVersion: 1\nOriginal-Rcpt-To: ${recipient}`,
    };
    const parts = [
      "Content-Type: text/plain\n\nA report.",
      `Content-Type: message/${type}\n\n${fields[kind]}`,
      `Content-Type: text/rfc822-headers\n\nX-Postino-Reference: ${reference}\nSubject: Order`,
    ];
    const message = [
      `From: postmaster@shop.test\nTo: ${this.account.address}\nSubject: Report\nMIME-Version: 1.0`,
      `Content-Type: multipart/report; report-type=${type}; boundary=part\n`,
      ...parts.map((part) => `--part\n${part}\n`),
      "--part--",
    ];
    await this.server.deliver({ from: "", to: [this.account.address] }, message.join("\n"));
  }

  async suppress(): Promise<void> {
    await this.server.command(["account", "suppression", "on", this.account.address]);
  }

  /** Waits until exactly these are suppressed, each as "ADDRESS ORIGIN". */
  async expectSuppressed(expected: string[]): Promise<void> {
    const list = async () => (await ok(this.sdk.suppressions.list())).data.map((it) => `${it.email} ${it.origin}`);
    await expect.poll(list).toEqual(expected);
  }
}
