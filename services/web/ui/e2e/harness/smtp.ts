import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { createInterface } from "node:readline";

/** Listens on a free loopback port, and returns it. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

export interface Envelope {
  from: string;
  to: string[];
  /** Logs in first. */
  login?: { address: string; password: string };
  /** The client's address. Postino verifies the sender of mail that does not come from 127.0.0.1. */
  source?: string;
}

/** Sends one message, and returns the final reply. Throws on a refusal. */
export async function sendSmtp(server: string, envelope: Envelope, message: string): Promise<string> {
  const [host, port] = server.split(":");
  const socket = connect({ host, port: Number(port), localAddress: envelope.source, noDelay: true });
  await once(socket, "connect");
  const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY })[Symbol.asyncIterator]();
  async function say(text?: string): Promise<string> {
    if (text) socket.write(`${text}\r\n`);
    for (;;) {
      const line: string = (await lines.next()).value ?? "no reply";
      if (!/^[23]/.test(line)) throw new Error(`${text?.slice(0, 60)}: ${line}`);
      if (line[3] !== "-") return line;
    }
  }
  try {
    await say();
    await say("EHLO client.test");
    if (envelope.login) await say(`AUTH PLAIN ${btoa(`\0${envelope.login.address}\0${envelope.login.password}`)}`);
    await say(`MAIL FROM:<${envelope.from}> BODY=8BITMIME`);
    for (const recipient of envelope.to) await say(`RCPT TO:<${recipient}>`);
    await say("DATA");
    return await say(`${message.trimEnd().replace(/\r?\n/g, "\r\n").replace(/^\./gm, "..")}\r\n.`);
  } finally {
    socket.destroy();
  }
}

/** The mail server of remote.test. */
export class RemoteServer {
  /** The reply to RCPT for a recipient, such as "451 4.7.1 Try later". Others are accepted. */
  readonly replies = new Map<string, string>();
  /** The reply to the final dot of a message with this recipient. */
  readonly finalReplies = new Map<string, string>();
  /** The reply to MAIL for a sender. */
  readonly senderReplies = new Map<string, string>();
  readonly received: { to: string[]; message: string }[] = [];
  private readonly server = createServer((socket) => this.serve(socket));

  /** Returns its address. */
  async start(): Promise<string> {
    const port = await listen(this.server);
    this.server.unref();
    return `127.0.0.1:${port}`;
  }

  private serve(socket: Socket): void {
    let to: string[] = [];
    let data: string[] | undefined;
    const reply = (line: string): string | undefined => {
      if (data && line !== ".") return void data.push(line.replace(/^\./, ""));
      if (data) {
        const refusal = to.map((it) => this.finalReplies.get(it)).find(Boolean);
        if (!refusal) this.received.push({ to, message: data.join("\r\n") });
        data = undefined;
        return refusal ?? "250 2.0.0 Queued";
      }
      const verb = line.slice(0, 4).toUpperCase();
      const address = /<(.*?)>/.exec(line)?.[1] ?? "";
      if (verb === "MAIL") {
        to = [];
        if (this.senderReplies.has(address)) return this.senderReplies.get(address);
      }
      if (verb === "RCPT") {
        if (this.replies.has(address)) return this.replies.get(address);
        to.push(address);
      }
      if (verb === "DATA") data = [];
      return { EHLO: "250-remote.test\r\n250 8BITMIME", DATA: "354 Go ahead", QUIT: "221 Bye" }[verb] ?? "250 Ok";
    };
    socket.unref().write("220 remote.test ESMTP\r\n");
    createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY })
      .on("error", () => socket.destroy())
      .on("line", (line) => {
        const text = reply(line);
        if (text) socket.write(`${text}\r\n`);
      });
  }
}
