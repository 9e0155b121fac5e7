// A conversation that is hard to print, and what its printout must contain.
import { execFileSync } from "node:child_process";
import { pdf } from "./documents";
import { type Account, deliver, expect, type Message, type Postino, png } from "./harness";

export const CARLA = "Carla <carla@remote.test>";
const numbered = (count: number, text: (at: number) => string): string[] =>
  Array.from({ length: count }, (_, at) => text(at));
const COLUMNS = numbered(14, (at) => `Quarter${at}total`);
export const TABLE = `<table border=1><tr>${COLUMNS.map((name) => `<td nowrap>${name}`).join("")}</table>`;
const PARAGRAPHS = numbered(60, (at) => `Paragraph ${at} ends.`);

export async function deliverThread(server: Postino, alice: Account): Promise<void> {
  const bodies: Partial<Message>[] = [
    ...numbered(4, (at) => `Decision ${at}\n\n> Quoted ${at}`).map((text) => ({ text })),
    {
      html: `<style>h1, dl { display: none }</style><p>Figures</p>${TABLE}<img src="cid:chart">`,
      files: [{ name: "chart.png", type: "image/png", content: png(300, 80), cid: "chart" }],
    },
    {
      html: `${PARAGRAPHS.map((text) => `<p>${"Some words. ".repeat(30)}<br>${text}`).join("")}<blockquote>Folded</blockquote>`,
      files: [{ name: "plan.pdf", type: "application/pdf", content: pdf("Plan") }],
    },
  ];
  const ids = numbered(bodies.length, (at) => `${at}.${alice.address}`);
  for (const [at, body] of bodies.entries()) {
    const thread = { subject: "Re: Plan", id: ids[at], references: ids.slice(0, at) };
    await deliver(server, alice, { from: CARLA, cc: `copy${at}@remote.test`, ...thread, ...body });
  }
}

/** Text beyond the paper's edge does not count. */
export function expectWholeThread(input: Buffer): void {
  const text = execFileSync("pdftotext", ["-raw", "-", "-"], { input, encoding: "utf8" }).replace(/\s+/g, " ");
  const expected = [
    ...numbered(4, (at) => `Decision ${at} > Quoted ${at}`),
    ...numbered(6, (at) => `Cc copy${at}@remote.test`),
    ...[...COLUMNS, ...PARAGRAPHS, "Folded", "Attachments: plan.pdf"],
  ];
  expect(expected.filter((piece) => !text.includes(piece))).toEqual([]);
  expect(text.match(/Date \w+,? \w+ \w+,? \d{4}/g)).toHaveLength(6);
  expect(text).not.toMatch(/Reply all|Compose/);
}
