import { defineConfig } from "@playwright/test";
import { launchOptions } from "./e2e/harness/chromium";

export default defineConfig({
  testDir: "e2e",
  testMatch: process.env.POSTINO_PICTURES
    ? "pictures.ts"
    : process.env.POSTINO_FIREFOX
      ? "e2e/firefox.ts"
      : "**/*.spec.ts",
  workers: 1,
  forbidOnly: true,
  reporter: [["list"], ["./e2e/harness/reporter.ts"]],
  timeout: 120_000,
  expect: { timeout: 20_000 },
  use: {
    launchOptions: launchOptions(),
    actionTimeout: 20_000,
    viewport: { width: 1360, height: 860 },
    locale: "en-GB",
    timezoneId: "UTC",
    screenshot: "only-on-failure",
  },
});
