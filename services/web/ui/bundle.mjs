// Bundles both applications. usage: node bundle.mjs DIRECTORY
// The directory gets mail.html, admin.html and assets/, whose names contain their hashes, except those of
// the service worker and the licences.
// Each file also has a .gz and a .br variant.
import { createHash } from "node:crypto";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { build } from "esbuild";

const out = process.argv[2];
if (!out) throw new Error("usage: node bundle.mjs DIRECTORY");
const TITLES = { mail: "Postino", admin: "Postino console" };
const ICON = "src/shared/icon.svg";

await rm(join(out, "assets"), { recursive: true, force: true });
await mkdir(out, { recursive: true });
const { metafile } = await build({
  entryPoints: { mail: "src/mail/main.tsx", admin: "src/admin/main.tsx", icon: ICON },
  outdir: join(out, "assets"),
  entryNames: "[name]-[hash]",
  chunkNames: "chunk-[hash]",
  loader: { ".svg": "copy" },
  bundle: true,
  splitting: true,
  minify: true,
  format: "esm",
  target: ["es2022", "chrome111", "firefox115", "safari16.4"],
  legalComments: "none",
  banner: { js: "/*! Licences: /assets/licences.txt */" },
  metafile: true,
  logLevel: "warning",
});

const outputs = Object.entries(metafile.outputs);
const url = (path) => `/assets/${basename(path)}`;
const [icon] = outputs.find(([path]) => path.endsWith(".svg"));

/** Writes an asset under a name with its hash, and returns its URL. */
async function asset(name, content) {
  const hashed = name.replace(".", `-${createHash("sha256").update(content).digest("hex").slice(0, 8)}.`);
  await writeFile(join(out, "assets", hashed), content);
  return url(hashed);
}

// Web mail installs as an app.
const icons = [];
for (const size of [192, 512]) {
  const src = await asset(`icon-${size}.png`, await readFile(`src/shared/icon-${size}.png`));
  for (const purpose of ["any", "maskable"]) icons.push({ src, sizes: `${size}x${size}`, type: "image/png", purpose });
}
const app = { id: "/", name: TITLES.mail, start_url: "/", scope: "/", display: "standalone", icons };
const manifest = await asset("mail.webmanifest", JSON.stringify(app));
const installable = `<link rel="manifest" href="${manifest}">\n<link rel="apple-touch-icon" href="${icons[0].src}">`;
await build({
  entryPoints: ["src/notifications/worker.ts"],
  outfile: join(out, "assets/service-worker.js"),
  define: { ICON: JSON.stringify(icons[0].src) },
  bundle: true,
  minify: true,
  target: "es2022",
  logLevel: "warning",
});

for (const [name, title] of Object.entries(TITLES)) {
  const [script, entry] = outputs.find(([, output]) => output.entryPoint === `src/${name}/main.tsx`);
  const chunks = entry.imports.filter(({ kind }) => kind === "import-statement");
  const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1, viewport-fit=cover">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<link rel="icon" href="${url(icon)}">
${name === "mail" ? installable : ""}
<link rel="stylesheet" href="${url(entry.cssBundle)}">
${chunks.map(({ path }) => `<link rel="modulepreload" href="${url(path)}">`).join("\n")}
<script type="module" src="${url(script)}"></script>
<div id="app"></div>
<noscript>Postino needs JavaScript.</noscript>
</html>
`;
  await writeFile(join(out, `${name}.html`), page);
}

const packages = new Set(
  Object.keys(metafile.inputs).flatMap((path) => path.match(/^.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []),
);
let licences = "";
for (const directory of [...packages].sort()) {
  const { name, version } = JSON.parse(await readFile(join(directory, "package.json"), "utf8"));
  licences += `== ${name} ${version} ==\n\n${await readFile(join(directory, "LICENSE"), "utf8")}\n\n`;
}
await writeFile(join(out, "assets/licences.txt"), licences);

const assets = (await readdir(join(out, "assets"))).map((name) => `assets/${name}`);
for (const name of [...assets, ...Object.keys(TITLES).map((name) => `${name}.html`)]) {
  const content = await readFile(join(out, name));
  await writeFile(join(out, `${name}.gz`), gzipSync(content, { level: 9 }));
  await writeFile(join(out, `${name}.br`), brotliCompressSync(content));
}
