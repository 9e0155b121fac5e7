// The console's types are generated from the server's OpenAPI document. `tests/web.sh --types` writes them.
import { execFileSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "./harness";

const GENERATOR = join(import.meta.dirname, "../api-types/node_modules/openapi-typescript/bin/cli.js");
const TYPES = join(import.meta.dirname, "../src/admin/schema.d.ts");

test("the console's types match the OpenAPI document", async ({ server }) => {
  const document = await (await fetch(`${server.url}/api/admin/openapi.json`)).json();
  // The console uses only the schemas.
  const input = JSON.stringify({ ...document, paths: {} });
  const flags = ["--default-non-nullable", "false"];
  const generated = execFileSync(process.execPath, [GENERATOR, ...flags], { input, encoding: "utf8" });
  expect(generated).toContain("AccountDetails");
  if (process.env.POSTINO_WRITE_TYPES) await writeFile(TYPES, generated);
  expect(await readFile(TYPES, "utf8"), "Run tests/web.sh --types").toBe(generated);
});
