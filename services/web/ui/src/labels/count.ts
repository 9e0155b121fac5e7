// Counts the unread messages of labels. One query serves many labels, since each query scans the account.

export interface Unread {
  count: number;
  /** There may be more. */
  isPartial: boolean;
}

export const PAGE = 500;
const LABELS_PER_QUERY = 20;

/** `find` gives the keywords of at most `PAGE` unread messages that have one of these labels. */
export async function countUnread(
  keywords: string[],
  find: (keywords: string[]) => Promise<string[][]>,
): Promise<Map<string, Unread>> {
  const counts = new Map<string, Unread>();
  for (const left = [...keywords]; left.length > 0;) {
    const asked = left.splice(0, LABELS_PER_QUERY);
    const found = await find(asked);
    const isPartial = found.length >= PAGE;
    for (const keyword of asked) {
      const count = found.filter((own) => own.includes(keyword)).length;
      if (count > 0) counts.set(keyword, { count, isPartial });
    }
    // The largest label has crowded out the others, so they are counted again without it.
    const countOf = (keyword: string): number => counts.get(keyword)?.count ?? 0;
    if (isPartial) left.push(...asked.toSorted((a, b) => countOf(b) - countOf(a)).slice(1));
  }
  return counts;
}
