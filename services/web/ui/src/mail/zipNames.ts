// The names of the files in a ZIP archive.

/** File systems allow 255 bytes. The rest is for the extension and a number. */
const MAX_STEM_BYTES = 180;

/** A stem and an extension that name a file, and no path, on any system. */
function safeName(given: string): [string, string] {
  const name = given
    .normalize("NFC")
    .replace(/[\p{Cc}\p{Bidi_Control}/\\:*?"<>|]/gu, "_")
    .replace(/^[. ]+|(?<![. ])[. ]+$/g, "")
    .replace(/^(?:con|prn|aux|nul|com\d|lpt\d)(?=\.|$)/i, "_$&");
  const extension = /\.[^.]{1,15}$/.exec(name)?.[0] ?? "";
  const stem = name.slice(0, name.length - extension.length);
  const { read } = new TextEncoder().encodeInto(stem, new Uint8Array(MAX_STEM_BYTES));
  return [stem.slice(0, read) || "_", extension];
}

/** Safe names that differ also where case does not count. */
export function uniqueNames(names: string[]): string[] {
  const taken = new Set<string>();
  return names.map(safeName).map(([stem, extension]) => {
    let name = stem + extension;
    for (let n = 2; taken.has(name.toLowerCase()); n++) name = `${stem} (${n})${extension}`;
    taken.add(name.toLowerCase());
    return name;
  });
}
