// Drives an unmodified Firefox through Marionette. Playwright needs its own build, or BiDi commands that the ESR lacks.
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Child, until } from "./process";

const PREFERENCES = {
  "marionette.port": 0,
  // No name resolves, so that no page or browser service reaches another host.
  "network.dns.disabled": true,
  "network.proxy.type": 0,
  "intl.accept_languages": "en-GB",
  "ui.systemUsesDarkTheme": 1,
};

export class Firefox {
  private received = Buffer.alloc(0);
  private lastId = 0;

  private constructor(
    private readonly profile: string,
    private readonly child: Child,
    private readonly socket: Socket,
  ) {
    socket.on("data", (data: Buffer) => {
      this.received = Buffer.concat([this.received, data]);
    });
  }

  static async start(program: string): Promise<Firefox> {
    const profile = await mkdtemp(join(tmpdir(), "postino-firefox-"));
    const lines = Object.entries(PREFERENCES).map((pair) => `user_pref(${JSON.stringify(pair).slice(1, -1)});\n`);
    await writeFile(join(profile, "user.js"), lines.join(""));
    const child = new Child(program, ["--headless", "--marionette", "--no-remote", "--profile", profile]);
    const port = await until("Marionette", () => readFile(join(profile, "MarionetteActivePort"), "utf8"), 120);
    const firefox = new Firefox(profile, child, connect(Number(port), "127.0.0.1"));
    await firefox.packet();
    await firefox.send("NewSession");
    await firefox.send("SetWindowRect", { width: 1360, height: 900 });
    return firefox;
  }

  async stop(): Promise<void> {
    this.socket.destroy();
    await this.child.kill();
    await rm(this.profile, { recursive: true, force: true, maxRetries: 10 });
  }

  /** Each packet is its length, a colon, and JSON. */
  private async packet(): Promise<unknown[]> {
    for (;;) {
      const start = this.received.indexOf(":") + 1;
      const end = start + Number.parseInt(this.received.toString("ascii", 0, start), 10);
      if (end <= this.received.length) {
        const text = this.received.toString("utf8", start, end);
        this.received = this.received.subarray(end);
        return JSON.parse(text);
      }
      await once(this.socket, "data");
    }
  }

  /** Runs a WebDriver command and returns its value. One command runs at a time. */
  async send<T>(command: string, parameters: object = {}): Promise<T> {
    const text = JSON.stringify([0, ++this.lastId, `WebDriver:${command}`, parameters]);
    this.socket.write(`${Buffer.byteLength(text)}:${text}`);
    const [, , error, result] = await this.packet();
    if (error) throw new Error(`${command}: ${(error as Error).message}`);
    return (result as { value: T } | null)?.value as T;
  }

  evaluate<T>(expression: string): Promise<T> {
    return this.send("ExecuteScript", { script: `return ${expression}`, args: [], sandbox: null });
  }

  /** Waits until the element exists and takes the command. A selector that starts with "/" is XPath. */
  private async on(selector: string, command: string, parameters: object = {}): Promise<void> {
    await until(selector, async () => {
      const using = selector.startsWith("/") ? "xpath" : "css selector";
      const [id] = Object.values(await this.send<object>("FindElement", { using, value: selector }));
      await this.send(command, { id, ...parameters });
      return true;
    });
  }

  click(selector: string): Promise<void> {
    return this.on(selector, "ElementClick");
  }

  type(selector: string, text: string): Promise<void> {
    return this.on(selector, "ElementSendKeys", { text });
  }

  /** The page as a PDF, on A4. Nothing shrinks to fit. */
  async print(): Promise<Buffer> {
    const parameters = { page: { width: 21, height: 29.7 }, shrinkToFit: false };
    return Buffer.from(await this.send<string>("Print", parameters), "base64");
  }

  /** With $POSTINO_SCREENSHOTS set to a directory, saves the window. */
  async screenshot(name: string): Promise<void> {
    const directory = process.env.POSTINO_SCREENSHOTS;
    if (!directory) return;
    const image = await this.send<string>("TakeScreenshot", { full: false });
    await writeFile(join(directory, `${name}-firefox.png`), image, "base64");
  }
}
