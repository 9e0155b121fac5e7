// An independent implementation of recurrence rules.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "./harness";

test("seeded rules expand as in recurring-ical-events", async ({ server }) => {
  test.setTimeout(330_000);
  const python = process.env.POSTINO_DAV_PYTHON;
  if (!python) throw new Error("Run this through tests/web.sh, which installs recurring-ical-events.");
  const script = fileURLToPath(new URL("../../../../tests/web/recurrence.py", import.meta.url));
  const { address, password } = await server.addAccount();
  const url = `http://${server.ports.web}/dav/calendars/${address}/default/`;
  const { stdout } = await promisify(execFile)(python, ["-B", script, url, address, password], { timeout: 300_000 });
  expect(Number(stdout)).toBeGreaterThan(1000);
});
