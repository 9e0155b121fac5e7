import assert from "node:assert/strict";
import { test } from "node:test";
import { countUnread, PAGE } from "./count";

test("a large label hides no other label's unread mail", async () => {
  const unread: string[][] = [["work"], ...Array(PAGE).fill(["news"]), ["work", "old"]];
  let queries = 0;
  const counts = await countUnread(["old", "news", "none", "work"], async (asked) => {
    queries++;
    return unread.filter((own) => own.some((keyword) => asked.includes(keyword))).slice(0, PAGE);
  });
  assert.deepEqual(Object.fromEntries(counts), {
    news: { count: PAGE - 1, isPartial: true },
    old: { count: 1, isPartial: false },
    work: { count: 2, isPartial: false },
  });
  assert.equal(queries, 2);
});
