// Web mail on three stores, with a process for each other role.
import { field, setUndo } from "./composer";
import { test as base, deliver, expect, Postino, until } from "./harness";
import { button, folder, row, rows } from "./mailbox";

const test = base.extend({
  server: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the dependencies from this pattern
    async ({}, use) => {
      // With one mail shard, the test knows which store leads the account.
      const server = await Postino.start(["store.shards=1"], [], 3);
      await use(server);
      await server.stop();
    },
    { scope: "worker", timeout: 120_000 },
  ],
});

async function killLeader(server: Postino): Promise<void> {
  const leader = await until("a leader", async () => {
    const { nodes, shards } = JSON.parse(await server.command(["cluster", "status", "--json"]));
    const { endpoint } = nodes.find(({ node }: { node: number }) => node === shards.at(-1).leader);
    return server.nodes.find((node) => node.endpoint === endpoint);
  });
  await leader.kill();
}

test("mail arrives and is answered before and after the account's store is killed", async ({ page, server, alice }) => {
  async function receiveAndReply(subject: string): Promise<void> {
    await deliver(server, alice, { from: "bob@remote.test", subject });
    await row(page, subject).click();
    await expect(page.getByRole("heading", { name: subject })).toBeVisible();
    await button(page, "Reply").last().click();
    await expect(field(page, "Message")).toBeFocused();
    await page.keyboard.type("Agreed");
    await button(page, "Send").click();
    await until("the reply", () => server.remote.received.some(({ message }) => message.includes(`Re: ${subject}`)));
  }

  await setUndo(server, alice, 0);
  await page.goto("/");
  await page.getByLabel("Email address").fill(alice.address);
  await page.getByLabel("Password").fill(alice.password);
  await button(page, "Log in").click();
  await expect(page.getByText("No messages here.")).toBeVisible();
  await receiveAndReply("Before");

  await killLeader(server);
  await receiveAndReply("After");
  await page.reload();
  await expect(rows(page)).toHaveText([/After/, /Before/]);
  await folder(page, "Sent").click();
  await expect(rows(page)).toHaveText([/Re: After/, /Re: Before/]);
});
