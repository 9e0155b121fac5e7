// An independent SCIM client.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, Postino, test } from "./harness";

test("scim2-tester finds no error or deviation, and skips nothing", async () => {
  test.setTimeout(660_000);
  const python = process.env.POSTINO_JMAPC_PYTHON;
  if (!python) throw new Error("Run this through tests/web.sh, which installs scim2-tester.");
  const script = fileURLToPath(new URL("../../../../tests/web/scim_client.py", import.meta.url));
  const server = await Postino.start();
  try {
    await server.command(["admin", "grant", "alice@example.org", "--domain", "example.org"]);
    const env = { TOKEN: (await server.command(["admin", "token", "alice@example.org", "scim"])).trim() };
    const url = `http://${server.ports.web}/scim/v2`;
    const { stdout } = await promisify(execFile)(python, ["-B", script, url], { env, timeout: 600_000 });
    expect(Number(stdout)).toBeGreaterThan(80);
  } finally {
    await server.stop();
  }
});
