import { expect, logIn, seed, test } from "./harness";
import { rows } from "./mailbox";

test("the first load of the inbox transfers less than 250 KiB", async ({ browser, server, alice }) => {
  await seed(server, alice);
  // Its own context gets the binary's compressed files, also with $POSTINO_UI_DIST.
  const page = await browser.newPage();
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(10);
  const loads = await page.evaluate(() =>
    ["navigation", "resource"]
      .flatMap((type) => performance.getEntriesByType(type) as PerformanceResourceTiming[])
      .map(({ name, transferSize }) => ({ name, transferSize })),
  );
  await page.close();
  // A file from the cache would count as 0.
  expect(loads.find(({ name }) => name.endsWith(".js"))?.transferSize).toBeGreaterThan(1000);
  expect(loads.reduce((sum, { transferSize }) => sum + transferSize, 0)).toBeLessThan(250 * 1024);
});

test("the inbox needs one script, one style sheet and two preloaded requests", async ({ browser, server, alice }) => {
  await seed(server, alice);
  const page = await browser.newPage();
  // No timer fires, so the page makes only the requests that its list needs.
  await page.addInitScript("window.setTimeout = () => 0");
  const requests: string[] = [];
  page.on("request", (request) => requests.push(new URL(request.url()).pathname.replace(/^\/assets\/.*\./, "")));
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(10);
  await page.close();
  const isIcon = (name: string): boolean => ["svg", "png", "webmanifest"].includes(name);
  expect(requests.filter((name) => !isIcon(name)).sort()).toEqual(["/", "/api/session", "/jmap/start", "css", "js"]);
});

test("the inbox opens through a process that lacks /jmap/start", async ({ page, server, alice }) => {
  await seed(server, alice);
  await page.route("/jmap/start", (route) => route.fulfill({ status: 404 }));
  await logIn(page, alice);
  await expect(rows(page)).toHaveCount(10);
});
