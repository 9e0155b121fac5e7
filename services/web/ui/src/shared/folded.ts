/** Text as a search compares it: in lower case, without accents, and with ligatures spelled out. */
export const folded = (text: string): string => text.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();
