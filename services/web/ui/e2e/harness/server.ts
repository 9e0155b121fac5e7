import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { startDns } from "./dns";
import { Child, until } from "./process";
import { type Envelope, RemoteServer, sendSmtp } from "./smtp";

export const PASSWORD = "postino-dev";
const LISTENERS = "smtp submission submissions imap imaps pop3 pop3s managesieve account web http admin".split(" ");
/** Mail from bank.test fails SPF and DMARC; mail from shop.test passes. Send it with `source: "127.0.0.2"`. */
const RECORDS = [
  "example.org. MX 10 mail.example.org.",
  'example.org. TXT "v=spf1 mx -all"',
  "mail.example.org. A 127.0.0.1",
  "bank.test. A 127.0.0.1",
  'bank.test. TXT "v=spf1 -all"',
  '_dmarc.bank.test. TXT "v=DMARC1; p=none"',
  "shop.test. A 127.0.0.1",
  'shop.test. TXT "v=spf1 ip4:127.0.0.2 -all"',
  '_dmarc.shop.test. TXT "v=DMARC1; p=reject"',
  // Fails too, and asks for Junk.
  "strict.test. A 127.0.0.1",
  'strict.test. TXT "v=spf1 -all"',
  '_dmarc.strict.test. TXT "v=DMARC1; p=quarantine"',
];

export interface Account {
  address: string;
  password: string;
}

function binary(): string {
  const path = process.env.POSTINO_BIN;
  if (!path) throw new Error("Set POSTINO_BIN to the path of the postino binary.");
  return path;
}

/** `postino dev` with its own data directory and name server. */
export class Postino {
  readonly remote = new RemoteServer();
  /** HOST:PORT by listener. */
  ports: Record<string, string> = {};
  private directory = "";
  private args: string[] = [];
  private children: { dns?: Child; postino?: Child } = {};
  private accounts = 0;

  /** `settings` are SECTION.KEY=VALUE, and `records` further lines of the zone. */
  static async start(settings: string[] = [], records: string[] = []): Promise<Postino> {
    const postino = new Postino();
    postino.directory = await mkdtemp(join(tmpdir(), "postino-browser-"));
    const dns = await startDns(postino.directory, [...RECORDS, ...records]);
    postino.children.dns = dns.child;
    // A quota warning would arrive in the inbox at an unpredictable time.
    const all = ['ingress.authentication.exempt=["127.0.0.1/32"]', "quota.warn_at=[]", ...settings];
    postino.args = [
      ...["--dns", dns.address, "--hostname", "mail.example.org"],
      ...["--route", `remote.test=${await postino.remote.start()}`],
      ...all.flatMap((setting) => ["--set", setting]),
    ];
    await postino.resume();
    return postino;
  }

  get url(): string {
    return `http://${this.ports.web}`;
  }

  get log(): string {
    return this.children.postino?.output ?? "";
  }

  /** The path of the self-signed certificate. */
  get certificate(): string {
    return join(this.data, "tls/cert.pem");
  }

  private get data(): string {
    return join(this.directory, "data");
  }

  /** Starts the process, after `kill` on the same data and ports. */
  async resume(): Promise<void> {
    const file = join(this.data, "ports.json");
    await rm(file, { force: true });
    const listeners = LISTENERS.flatMap((name) => [`--${name}`, this.ports[name] ?? "127.0.0.1:0"]);
    this.children.postino = new Child(binary(), ["dev", "--data", this.data, ...listeners, ...this.args]);
    try {
      this.ports = await until("ports.json", async () => JSON.parse(await readFile(file, "utf8")));
      await until("the newest feature level", async () => {
        const { shards } = JSON.parse(await this.command(["cluster", "status", "--json"]));
        return shards.length > 0 && shards.every((shard: { level: number }) => shard.level >= 9);
      });
    } catch (cause) {
      throw new Error(this.log, { cause });
    }
  }

  async kill(): Promise<void> {
    await this.children.postino?.kill();
  }

  async stop(): Promise<void> {
    await this.kill();
    await this.children.dns?.kill();
    await rm(this.directory, { recursive: true, force: true });
  }

  /** Runs an admin command, and returns its output. */
  async command(args: string[], input = ""): Promise<string> {
    const running = promisify(execFile)(binary(), [...args, "--data", this.data]);
    running.child.stdin?.on("error", () => undefined).end(input);
    return (await running).stdout;
  }

  /** A new, empty account, such as alice3@example.org. */
  async addAccount(name = "alice", domain = "example.org"): Promise<Account> {
    const address = `${name}${++this.accounts}@${domain}`;
    await this.command(["account", "add", address], `${PASSWORD}\n`);
    return { address, password: PASSWORD };
  }

  /** Sends a message as another mail server does. */
  deliver(envelope: Envelope, message: string): Promise<string> {
    return sendSmtp(this.ports.smtp ?? "", envelope, message);
  }

  /** Sends a message as a user's mail client does. */
  submit(account: Account, to: string[], message: string): Promise<string> {
    return sendSmtp(this.ports.submission ?? "", { from: account.address, to, login: account }, message);
  }

  /** Calls a JMAP method as the account, and returns its result. */
  // biome-ignore lint/suspicious/noExplicitAny: tests assert on the shape of the result
  async jmap(account: Account, method: string, given: object = {}): Promise<any> {
    const headers = { Authorization: `Basic ${btoa(`${account.address}:${account.password}`)}` };
    const session = await (await fetch(`${this.url}/.well-known/jmap`, { headers })).json();
    const methodCalls = [[method, { accountId: session.primaryAccounts["urn:ietf:params:jmap:mail"], ...given }, "0"]];
    const response = await fetch(session.apiUrl, {
      method: "POST",
      headers: { ...headers, "Content-Type": "application/json" },
      body: JSON.stringify({ using: Object.keys(session.capabilities), methodCalls }),
    });
    const [[name, result]] = (await response.json()).methodResponses;
    if (name !== method) throw new Error(`${method}: ${JSON.stringify(result)}`);
    return result;
  }
}
