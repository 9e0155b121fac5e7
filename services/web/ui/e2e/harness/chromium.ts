import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { LaunchOptions } from "@playwright/test";

/** The browser in $CHROMIUM, or the first of these programs that is on the PATH. */
export function launchOptions(programs = ["chromium"]): LaunchOptions {
  const path = (process.env.PATH ?? "").split(delimiter);
  const candidates = programs.flatMap((program) => path.map((directory) => join(directory, program)));
  const executablePath = process.env.CHROMIUM ?? candidates.find(existsSync);
  if (!executablePath) throw new Error("Install chromium, or set CHROMIUM to its path.");
  const quiet = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];
  // No name resolves, so that no page or browser service reaches another host.
  const names = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*, EXCLUDE localhost";
  return { executablePath, args: ["--disable-gpu", "--no-first-run", "--no-proxy-server", names, ...quiet] };
}
