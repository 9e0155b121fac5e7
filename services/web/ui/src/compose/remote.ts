// Images on other hosts. The recipient gets them; the editor shows a placeholder, so that the host learns nothing.

export const isRemote = (url: string): boolean => /^https?:\/\/[^\s/]/i.test(url);

/** An icon in the shape that the image's attributes give. */
export function placeholder(width: string | null, height: string | null): string {
  const pixels = (text: string | null): number => (/^\d{1,4}(?:px)?$/.test(text ?? "") ? parseFloat(text ?? "") : 0);
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="${pixels(width) || 96}" height="${pixels(height) || 64}">
    <svg x="50%" y="50%" overflow="visible" fill="none" stroke="#868d9c" stroke-width="2" stroke-linejoin="round">
    <path d="M-12-10h24v20h-24zM-12 7l8-8 6 6 3-3 7 7"/><circle cx="5" cy="-4" r="1"/></svg></svg>`;
  return `data:image/svg+xml,${encodeURIComponent(svg.replace(/\s+/g, " "))}`;
}
