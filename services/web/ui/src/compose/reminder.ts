/** English, Italian, German, French, Spanish, Portuguese and Dutch. */
const WORDS =
  `attach(?:ed(?! to (?!this))|ing|ments?)|enclosed|allegat[oaie]|allego|anbei|anh[aä]nge?|angehängt|beigefügt|ci-jointe?s?
  |pi[eè]ces? jointes?|adjunt[oa]s?|anexos?|bijlagen?|bijgevoegd`.replace(/\n */g, "");
const WORD = new RegExp(`(?<![\\p{L}/=_-])(?:${WORDS})(?![\\p{L}/=_])`, "iu");

/** A word that announces an attachment. Quotes, the signature and a forwarded message do not count. */
export function attachmentWord(text: string): string | undefined {
  const [own = ""] = text.split(/^(?:-- ?|-{10} .* -{10})$/m);
  return WORD.exec(own.replace(/^>.*/gm, ""))?.[0];
}
