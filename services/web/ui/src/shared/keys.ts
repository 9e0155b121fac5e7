// Keyboard shortcuts on layouts that have no Latin letters.

type Key = Pick<KeyboardEvent, "key" | "code" | "shiftKey">;

/** The symbols of a US keyboard that are shortcuts, without and with Shift. */
const SYMBOLS: Record<string, string> = { Semicolon: ";:", Slash: "/?", Digit1: "1!", Digit3: "3#", Digit8: "8*" };
/** A letter of another script, or the Cyrillic layouts' sign in the place of "#". */
const NON_LATIN = /^(?![\p{sc=Latin}\p{sc=Common}])[\p{L}\p{M}]|^№$/u;

/**
 * The key as shortcuts name it. A Latin layout, such as Dvorak or AZERTY, gives its own character. Any other
 * gives the character that a US keyboard has in that place.
 */
export function shortcutKey({ key, code, shiftKey }: Key): string {
  const letter = /^Key([A-Z])$/.exec(code)?.[1];
  // Arabic layouts have symbols on shifted letters.
  const isShiftedSymbol = letter && shiftKey && /^[^\p{ASCII}\p{sc=Latin}]$/u.test(key);
  if (!NON_LATIN.test(key) && !isShiftedSymbol) return key;
  if (letter) return shiftKey ? letter : letter.toLowerCase();
  return SYMBOLS[code]?.[Number(shiftKey)] ?? key;
}
