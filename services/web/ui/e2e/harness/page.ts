import { mkdir, readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { type BrowserContext, expect, type Page } from "@playwright/test";
import type axe from "axe-core";
import type { Account } from "./server";

/** Logs in without the form, and opens a path. */
export async function logIn(page: Page, account: Account, path = "/"): Promise<void> {
  await expect(await page.request.post("/api/session", { data: account })).toBeOK();
  // Otherwise a path that differs only in its fragment would not load the page again.
  if (page.url() !== "about:blank") await page.goto("about:blank");
  await page.goto(path);
}

/** Fails if axe-core finds a serious or critical violation. The frames of mail are not checked. */
export async function expectAccessible(page: Page): Promise<void> {
  const { source } = createRequire(import.meta.url)("axe-core") as typeof axe;
  await page.evaluate(`if (!window.axe) { ${source} }`);
  const found = await page.evaluate(async () => {
    const checker = (window as unknown as { axe: typeof axe }).axe;
    const { violations } = await checker.run({ iframes: false, preload: false, resultTypes: ["violations"] });
    return violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html.slice(0, 200)}`));
  });
  expect(found).toEqual([]);
}

/** With $POSTINO_SCREENSHOTS set to a directory, saves the page at both widths and in both themes. */
export async function screenshots(page: Page, name: string): Promise<void> {
  const directory = process.env.POSTINO_SCREENSHOTS;
  const desktop = page.viewportSize();
  if (!directory || !desktop) return;
  await mkdir(directory, { recursive: true });
  for (const [width, size] of Object.entries({ phone: { width: 390, height: 800 }, desktop })) {
    await page.setViewportSize(size);
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
      await page.screenshot({ path: join(directory, `${name}-${width}-${colorScheme}.png`), animations: "disabled" });
    }
  }
}

/** Serves the pages and assets from a directory instead of the binary. The headers stay the server's. */
export async function serveFrom(context: BrowserContext, directory: string): Promise<void> {
  await context.route("/assets/*-*", (route) =>
    route.fulfill({ path: join(directory, new URL(route.request().url()).pathname) }),
  );
  for (const [path, file] of Object.entries({ "/": "mail.html", "/admin": "admin.html" })) {
    await context.route(
      (url) => url.pathname === path,
      async (route) => {
        const served = (await route.fetch()).headers()["content-security-policy"] ?? "";
        const hash = await readFile(join(directory, "assets/boot.txt"), "utf8");
        const policy = served.replace("script-src", `script-src ${hash}`);
        await route.fulfill({ path: join(directory, file), headers: { "content-security-policy": policy } });
      },
    );
  }
}
