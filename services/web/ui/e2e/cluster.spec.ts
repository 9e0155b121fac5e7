// The demo cluster: its printed steps, and web mail on three stores.
import type { Page } from "@playwright/test";
import { field, setUndo } from "./composer";
import { test as base, deliver, expect, PASSWORD, until } from "./harness";
import { Demo } from "./harness/demo";
import { button, folder, row, rows } from "./mailbox";
import { go, row as tableRow } from "./operator";

const alice = { address: "alice@example.org", password: PASSWORD };

// biome-ignore-start lint/correctness/noEmptyPattern: Playwright reads the dependencies from this pattern
const test = base.extend<{ demo: Demo }>({
  // The shared server does not start.
  baseURL: ({}, use) => use(undefined),
  demo: async ({}, use) => {
    const demo = new Demo();
    // With one mail shard, the test knows which store leads the account.
    await demo.prepare(["store.shards=1", "auth.argon2.memory=65536B"]);
    await use(demo);
    await demo.remove();
  },
});
// biome-ignore-end lint/correctness/noEmptyPattern: see above

function printedUrl(output: string, label: string): string {
  const url = new RegExp(`${label} +(http\\S+)`).exec(output)?.[1];
  if (!url) throw new Error(`no URL after "${label}" in:\n${output}`);
  return url;
}

function leader(demo: Demo): Promise<string> {
  return until("a leader", async () => {
    const status = JSON.parse(await demo.type("postino-cluster/postino cluster status --json --data postino-cluster"));
    const { endpoint } = status.nodes.find(({ node }: { node: number }) => node === status.shards.at(-1).leader);
    const { nodes } = JSON.parse(await demo.type("cat postino-cluster/cluster.json"));
    return nodes.find((node: { addresses: { admin: string } }) => endpoint === `http://${node.addresses.admin}`).name;
  });
}

async function receiveAndReply(page: Page, { server }: Demo, subject: string): Promise<void> {
  await deliver(server, alice, { from: "bob@remote.test", subject });
  await row(page, subject).click();
  await expect(page.getByRole("heading", { name: subject })).toBeVisible();
  await button(page, "Reply").last().click();
  await expect(field(page, "Message")).toBeFocused();
  await page.keyboard.type("Agreed");
  await button(page, "Send").click();
  await until("the reply", () => server.remote.received.some(({ message }) => message.includes(`Re: ${subject}`)));
}

test("the demo's printed steps work, and its mail survives kills", async ({ page, context, demo }) => {
  test.slow();
  const first = await demo.start();
  const lines = first.output.trimEnd().split("\n");
  expect(lines.length).toBeLessThan(24);
  expect(first.output).not.toContain("warning");
  const [kill = "", add = "", probe = ""] = lines.slice(-3);

  await setUndo(demo.server, alice, 0);
  await page.goto(printedUrl(first.output, "Web mail:"));
  await page.getByLabel("Email address").fill(alice.address);
  await page.getByLabel("Password").fill(alice.password);
  await button(page, "Log in").click();
  await expect(rows(page)).toHaveText([/Undeliver/]);
  const admin = await context.newPage();
  await admin.goto(printedUrl(first.output, "Admin console:"));

  await test.step("each message has its trace, to which the console links", async () => {
    for (const [label, recipient, history, services] of [
      ["delivered", "bob@example.org", /Delivered/, /ingress.* store/],
      ["deferred once", "busy-", /450 4\.2\.0.*250 2\.0\.0/, /ingress queue.* store/],
      ["bounced", "nobody@demo.test", /550 5\.1\.1/, /ingress queue.* store/],
    ] as const) {
      const url = printedUrl(first.output, label);
      await expect.poll(async () => (await fetch(url)).text()).toMatch(services);
      await go(admin, "Messages");
      await tableRow(admin, recipient).getByRole("link").first().click();
      await expect(admin.getByRole("link", { name: "Open the trace in Jaeger" })).toHaveAttribute("href", url);
      await expect(admin.getByRole("main")).toContainText(history);
    }
  });

  await test.step("a second start is refused", async () => {
    const again = await demo.run();
    await expect.poll(() => again.output).toContain("a demo already runs");
    const { smtp } = demo.server.ports;
    const beside = await demo.run("--data=other", `--smtp=${smtp}`);
    await expect.poll(() => beside.output).toContain(`cannot listen on ${smtp}`);
  });

  await test.step("the console shows the effect of each command without a reload", async () => {
    await go(admin, "Cluster");
    const table = (name: string, hasText: string) =>
      admin.getByRole("table", { name }).getByRole("row").filter({ hasText });
    await expect(table("Processes", "ingress")).toHaveCount(2);
    await expect(admin.getByText("3/3")).toBeVisible();
    await demo.type(kill);
    await expect(admin.getByText("2/3")).toBeVisible();
    await demo.type(add);
    await expect(table("Processes", "ingress")).toHaveCount(3);
    const trace = printedUrl(await demo.type(probe), "trace");
    await expect(table("Last mail probe", "Passed").locator(`a[href="${trace}"]`)).toBeVisible();
    await demo.type(kill.replace(" kill ", " start "));
    await expect(admin.getByText("3/3")).toBeVisible();
    await admin.close();
  });

  await test.step("mail arrives and is answered before and after the account's store is killed", async () => {
    await receiveAndReply(page, demo, "Before");
    await demo.type(kill.replace(/store-2$/, await leader(demo)));
    await receiveAndReply(page, demo, "After");
    await page.goto("about:blank");
  });

  await test.step("the start after kill -9 finds the mail, and a closed terminal ends every process", async () => {
    await first.kill();
    const second = await demo.start();
    await page.goto(printedUrl(second.output, "Web mail:"));
    await expect(rows(page).filter({ hasNotText: "Undeliver" })).toHaveText([/After/, /Before/]);
    await folder(page, "Sent").click();
    await expect(rows(page)).toHaveText([/Re: After/, /Re: Before/]);
    await page.close();
    await demo.type(add);
    expect((await demo.processes()).filter((name) => name === "postino")).toHaveLength(9);
    await second.kill("SIGHUP");
    expect(await demo.processes()).toEqual([]);
  });
});
