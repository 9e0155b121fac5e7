// A browser adds the computed colours of the page to the text that the user copies from it.

/** The colours of `shared/theme.css`, except white. */
const THEME = `f4f5f8 eceef3 dfe2e9 868d9c 1b1f29 586072 2458d3 e4ecfd b3261e fdebe9 7d5200 fff3d6 1a6b3c e2f5e9 12151b
  1b1f27 272c37 303643 737c8f e6e9f0 a3abbc 8fb1ff 222f4d 0e1626 ff9d94 40211f f0c264 382d14 7bd49e 173224`.split(
  /\s+/,
);

/** `colour` is as a browser serialises it: `rgb(1, 2, 3)`. */
export function isThemeColour(colour: string): boolean {
  const parts = /^rgb\((\d+), (\d+), (\d+)\)$/.exec(colour)?.slice(1) ?? [];
  return THEME.includes(parts.map((part) => Number(part).toString(16).padStart(2, "0")).join(""));
}
