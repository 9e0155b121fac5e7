// The fixtures of the browser tests. The tests of a worker share one server, and each has its own accounts.
import { test as base, expect } from "@playwright/test";
import { chargeTest } from "./cpu";
import { serveFrom } from "./page";
import { FaultyProxy } from "./proxy";
import { type Account, Postino } from "./server";

export { expect } from "@playwright/test";
export { compose, deliver, type Message } from "./mail";
export { expectAccessible, logIn, screenshots } from "./page";
export { until } from "./process";
export { png, seed } from "./seed";
export { type Account, PASSWORD, Postino } from "./server";

interface Fixtures {
  /** New, empty accounts. */
  alice: Account;
  bob: Account;
  /**
   * Uncaught errors, script dialogs, CSP violations of the applications, and requests to other hosts.
   * A test fails if it ends with any: remove those that it expects.
   */
  incidents: string[];
}

/** For tests that need neither the browser nor the shared server. It records their CPU time. */
export const plainTest = base.extend<{ cpuTime: undefined }>({
  cpuTime: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the dependencies from this pattern
    async ({}, use, { titlePath }) => {
      await use(undefined);
      chargeTest(titlePath.join(" "));
    },
    { auto: true },
  ],
});

export const test = plainTest.extend<Fixtures, { server: Postino }>({
  server: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the dependencies from this pattern
    async ({}, use) => {
      const server = await Postino.start(['web.jaeger_url="http://jaeger.test"']);
      await use(server);
      await server.stop();
    },
    { scope: "worker", timeout: 120_000 },
  ],
  baseURL: ({ server }, use) => use(server.url),
  alice: async ({ server }, use) => use(await server.addAccount("alice")),
  bob: async ({ server }, use) => use(await server.addAccount("bob")),
  incidents: [
    async ({ context }, use) => {
      const incidents: string[] = [];
      if (process.env.POSTINO_UI_DIST) await serveFrom(context, process.env.POSTINO_UI_DIST);
      context.on("weberror", (error) => incidents.push(`error: ${error.error().stack}`));
      context.on("dialog", (dialog) => {
        if (dialog.type() !== "beforeunload") incidents.push(`dialog: ${dialog.message()}`);
        void dialog.accept();
      });
      // A request that the CSP has blocked is reported too, with another error.
      context.on("requestfailed", (request) => {
        if (request.failure()?.errorText.includes("NAME_NOT_RESOLVED")) incidents.push(`request: ${request.url()}`);
      });
      await context.exposeFunction("reportViolation", (text: string) => incidents.push(`CSP: ${text}`));
      await context.addInitScript(`if (top === self) addEventListener("securitypolicyviolation",
        (event) => reportViolation(event.effectiveDirective + " " + event.blockedURI))`);
      await use(incidents);
      expect(incidents).toEqual([]);
    },
    { auto: true },
  ],
});

/** The browser reaches the shared server through `proxy`. */
export const proxiedTest = test.extend<{ network: FaultyProxy }>({
  network: async ({ server }, use) => {
    const proxy = new FaultyProxy(server.url);
    await proxy.start();
    await use(proxy);
    proxy.stop();
  },
  baseURL: ({ network }, use) => use(network.url),
});
