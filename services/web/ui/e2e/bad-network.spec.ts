// Random actions through a proxy that drops, delays, repeats and refuses requests.
// $POSTINO_WEB_SEEDS lists other seeds. Even seeds use the user's own device, and reload the page.
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "@playwright/test";
import { composer, emailsIn, setUndo, write } from "./composer";
import { type Account, deliver, expect, logIn, type Postino, proxiedTest } from "./harness";
import type { Fate, FaultyProxy, Proxied } from "./harness/proxy";
import { button, folder, markAsOwn, row, rows } from "./mailbox";

const SEEDS = (process.env.POSTINO_WEB_SEEDS ?? "1 2").trim().split(/\s+/).map(Number);
const SUBJECTS = ["Amber", "Birch", "Cedar", "Dune", "Elm"];
/** Several retries can follow each other, each after up to four seconds. */
const eventually = expect.configure({ timeout: 90_000 });

/** A Lehmer generator. */
class Dice {
  constructor(private state: number) {}

  below(limit: number): number {
    this.state = (this.state * 950_706) % 2_147_483_647;
    return this.state % limit;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }
}

/** After each of these, the browser cannot know what the server has done or will do. */
const FAILURES: Fate[] = [
  { isLost: true, failure: "reset" },
  { isLost: true, failure: 503 },
  { isLost: true, failure: 504, hasLateCopy: true },
  { failure: "reset" },
  { failure: 502, hasLateCopy: true },
];

/** Acts on the page, and keeps what the server must have in the end. */
class User {
  readonly mail = SUBJECTS.map((subject) => ({ subject, role: "inbox", isStarred: false, isRead: false }));
  readonly sent: { subject: string; files: number }[] = [];
  readonly drafts: string[] = [];
  readonly folders: string[] = [];
  private readonly choices: Dice;
  private readonly faults: Dice;
  private written = 0;
  /** The reads after the creation of a folder always fail. */
  private refusedReads = 0;
  /** No request that submits a message to this address is answered. */
  private unanswered: { to: string; tries: number } | undefined;

  constructor(
    private readonly page: Page,
    private readonly network: FaultyProxy,
    private readonly seed: number,
  ) {
    [this.choices, this.faults] = [new Dice(seed * 7919), new Dice(seed * 104_729)];
  }

  fateOf({ path, body }: Proxied): Fate {
    const { faults, unanswered } = this;
    if (unanswered && body.includes("EmailSubmission/set") && body.includes(unanswered.to)) {
      unanswered.tries++;
      return faults.pick(FAILURES);
    }
    if (this.refusedReads > 0 && body.includes("Mailbox/get")) {
      this.refusedReads--;
      return { isLost: true, failure: 503 };
    }
    if (body.includes("Mailbox/set")) this.refusedReads = 3;
    if (!/^\/(?:jmap|api)\//.test(path)) return {};
    const roll = faults.below(10);
    if (roll < 2) return faults.pick(FAILURES);
    if (roll < 4) return { [faults.pick(["delay", "responseDelay"])]: sleep(faults.below(400)) };
    return { hasLateCopy: roll < 8 && body.length > 0 };
  }

  /** Makes each kind of action at least once, in random order. */
  async act({ isOwnDevice }: { isOwnDevice: boolean }): Promise<void> {
    const frequent = [this.star, this.star, this.read, this.move, this.send];
    const rare = [this.sendAndCancel, this.addFolder, this.deliverLate, ...(isOwnDevice ? [this.reload] : [])];
    const steps = [...frequent, ...frequent, ...frequent, ...rare];
    while (steps.length > 0) {
      const [step] = steps.splice(this.choices.below(steps.length), 1);
      if (step) await proxiedTest.step(step.name, () => step.call(this));
    }
  }

  get inbox() {
    return this.mail.filter(({ role }) => role === "inbox");
  }

  /** The buttons of a row appear under the mouse. */
  private async press(subject: string, label: string): Promise<void> {
    await this.page.mouse.move(0, 0);
    await row(this.page, subject).hover();
    await button(this.page, `${label}: ${subject}`).click();
  }

  private async star(): Promise<void> {
    const message = this.choices.pick(this.inbox);
    const star = row(this.page, message.subject).locator(".star");
    await star.click();
    message.isStarred = !message.isStarred;
    await expect(star).toHaveAttribute("aria-pressed", String(message.isStarred));
  }

  private async read(): Promise<void> {
    const message = this.choices.pick(this.inbox);
    await this.press(message.subject, message.isRead ? "Mark as unread" : "Mark as read");
    message.isRead = !message.isRead;
  }

  private async move(): Promise<void> {
    const message = this.choices.pick(this.inbox);
    const role = this.choices.pick(["archive", "trash"]);
    await this.press(message.subject, role === "archive" ? "Archive" : "Delete");
    await expect(row(this.page, message.subject)).toHaveCount(0);
    if (this.choices.below(3) === 0) message.role = role;
    else await this.page.keyboard.press("z");
    await eventually(rows(this.page)).toHaveCount(this.inbox.length);
  }

  private async send(to = "kim@remote.test"): Promise<void> {
    const message = { subject: `Note ${this.seed}-${++this.written}`, files: this.choices.below(2) };
    await write(this.page, to, message.subject, "Hi");
    const file = { name: "a.bin", mimeType: "application/octet-stream", buffer: Buffer.alloc(20_000, this.written) };
    if (message.files) await composer(this.page).locator("[type=file]").setInputFiles(file);
    await button(composer(this.page), "Send").click();
    await expect(composer(this.page)).toHaveCount(0);
    this.sent.push(message);
  }

  /** The hold may end first. The page must then say so. */
  private async sendAndCancel(): Promise<void> {
    const { page } = this;
    this.unanswered = { to: "lee@remote.test", tries: 0 };
    await this.send(this.unanswered.to);
    await page.goto("/#/outbox");
    await eventually.poll(() => this.unanswered?.tries).toBeGreaterThan(0);
    await button(page.locator(".outbox"), "Cancel sending").click();
    await eventually(composer(page).or(page.getByText("It is too late"))).toBeVisible();
    this.unanswered = undefined;
    if (await composer(page).isVisible()) {
      this.drafts.push(...this.sent.splice(-1).map(({ subject }) => subject));
      await button(composer(page), "Save and close").click();
      await eventually(composer(page)).toHaveCount(0);
    }
    await folder(page, "Inbox").click();
    await eventually(rows(page)).toHaveCount(this.inbox.length);
  }

  private async addFolder(): Promise<void> {
    const name = `Project ${this.folders.length}`;
    await button(this.page, "New folder").click();
    await this.page.getByRole("textbox", { name: "Name" }).fill(name);
    await this.page.keyboard.press("Enter");
    await eventually(this.page.getByRole("dialog")).toHaveCount(0);
    this.folders.push(name);
  }

  private async reload(): Promise<void> {
    await this.page.reload();
    await eventually(rows(this.page)).toHaveCount(this.inbox.length);
  }

  private deliverLate(): Promise<void> {
    return this.network.deliverLate();
  }
}

/** What the server has, in the shape of `User`. Sent messages are in the order of their release. */
async function stateOf(server: Postino, account: Account): Promise<object> {
  const mail = [];
  for (const role of ["inbox", "archive", "trash"]) {
    for (const { subject, keywords } of await emailsIn(server, account, role))
      mail.push({ subject, role, isStarred: "$flagged" in keywords, isRead: "$seen" in keywords });
  }
  const { ids } = await server.jmap(account, "EmailSubmission/query");
  const submissions: Record<string, string>[] = (await server.jmap(account, "EmailSubmission/get", { ids })).list;
  const releases = submissions.filter(({ undoStatus }) => undoStatus !== "canceled");
  const releaseOf = (id: string): number => Date.parse(releases.find(({ emailId }) => emailId === id)?.sendAt ?? "");
  const sent = (await emailsIn(server, account, "sent")).sort((a, b) => releaseOf(a.id) - releaseOf(b.id));
  const mailboxes: Record<string, string>[] = (await server.jmap(account, "Mailbox/get")).list;
  return {
    mail: mail.sort((a, b) => a.subject.localeCompare(b.subject)),
    sent: sent.map(({ subject, attachments }) => ({ subject, files: attachments.length })),
    releases: releases.length,
    drafts: (await emailsIn(server, account, "drafts")).map(({ subject }) => subject),
    folders: mailboxes.filter(({ role }) => !role).map(({ name }) => name),
  };
}

for (const seed of SEEDS) {
  proxiedTest(`the user's last wish holds on a bad network, seed ${seed}`, async ({ page, server, network, alice }) => {
    proxiedTest.slow();
    const isOwnDevice = seed % 2 === 0;
    await setUndo(server, alice, 5);
    for (const subject of SUBJECTS) await deliver(server, alice, { from: "kim@remote.test", subject });
    await expect.poll(() => emailsIn(server, alice, "inbox")).toHaveLength(SUBJECTS.length);
    await (isOwnDevice ? markAsOwn : logIn)(page, alice);
    await folder(page, "Inbox").click();
    await expect(rows(page)).toHaveCount(SUBJECTS.length);

    const user = new User(page, network, seed);
    network.fateOf = (request) => user.fateOf(request);
    await user.act({ isOwnDevice });

    const { mail, sent, drafts, folders } = user;
    const arrived = (): string[] =>
      server.remote.received
        .filter(({ message }) => message.includes(alice.address))
        .map(({ message }) => /^Subject: (.*)$/m.exec(message)?.[1] ?? "");
    await eventually.poll(() => arrived().sort()).toEqual(sent.map(({ subject }) => subject).sort());
    const wanted = { mail, sent, releases: sent.length, drafts, folders };
    await eventually.poll(() => stateOf(server, alice)).toEqual(wanted);
    await eventually(rows(page)).toHaveCount(user.inbox.length);
    await network.deliverLate();
    expect(await stateOf(server, alice)).toEqual(wanted);
    expect(arrived()).toHaveLength(sent.length);
  });
}
