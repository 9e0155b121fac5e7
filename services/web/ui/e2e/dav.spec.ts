// Independent CalDAV and CardDAV clients.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, Postino, test } from "./harness";

test("caldav and vdirsyncer create, find, change and sync items", async () => {
  test.setTimeout(300_000);
  const python = process.env.POSTINO_DAV_PYTHON;
  if (!python) throw new Error("Run this through tests/web.sh, which installs the clients.");
  const server = await Postino.start();
  try {
    const command = ["-B", "../../../tests/web/dav_clients.py", server.url];
    const { stdout } = await promisify(execFile)(python, command, { env: {}, timeout: 240_000 });
    expect(stdout).toBe("ok\n");
  } finally {
    await server.stop();
  }
});
