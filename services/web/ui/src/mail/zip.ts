// Writes a ZIP archive without compression (PKWARE's APPNOTE, section 4.3).

export interface Entry {
  name: string;
  bytes: Uint8Array<ArrayBuffer>;
}

const utf8 = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);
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

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? 0xedb88320 ^ (crc >>> 1) : crc >>> 1;
  return crc;
});

export function crc32(bytes: Uint8Array): number {
  let crc = -1;
  for (const byte of bytes) crc = (CRC_TABLE[(crc ^ byte) & 0xff] ?? 0) ^ (crc >>> 8);
  return ~crc >>> 0;
}

const u16 = (...values: number[]): number[] => values.flatMap((value) => [value & 0xff, (value >>> 8) & 0xff]);
const u32 = (...values: number[]): number[] => values.flatMap((value) => u16(value, value >>> 16));
const VERSION = 20;
const UTF8_NAMES = 0x800;

/** A message is far below the format's limits of 65,535 files and 4 GiB. */
export function zip(entries: Entry[], now: Date): Blob {
  const time = (now.getHours() << 11) | (now.getMinutes() << 5) | (now.getSeconds() >> 1);
  const date = ((now.getFullYear() - 1980) << 9) | ((now.getMonth() + 1) << 5) | now.getDate();
  const names = uniqueNames(entries.map(({ name }) => name));
  const parts: Uint8Array<ArrayBuffer>[] = [];
  const directory: number[] = [];
  let offset = 0;
  for (const [at, { bytes }] of entries.entries()) {
    const name = utf8(names[at] ?? "");
    const common = [
      ...u16(VERSION, UTF8_NAMES, 0, time, date),
      ...u32(crc32(bytes), bytes.length, bytes.length),
      ...u16(name.length, 0),
    ];
    const header = Uint8Array.from([...u32(0x04034b50), ...common, ...name]);
    directory.push(...u32(0x02014b50), ...u16(VERSION), ...common, ...u16(0, 0, 0), ...u32(0, offset), ...name);
    parts.push(header, bytes);
    offset += header.length + bytes.length;
  }
  const end = [
    ...u32(0x06054b50),
    ...u16(0, 0, names.length, names.length),
    ...u32(directory.length, offset),
    ...u16(0),
  ];
  return new Blob([...parts, Uint8Array.from(directory), Uint8Array.from(end)], { type: "application/zip" });
}
