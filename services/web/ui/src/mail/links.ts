import { withLinks } from "./text";

/** Turns the addresses in the text into links, if their URL matches `wanted`. Returns the new links. */
export function addLinks(root: HTMLElement, wanted = /./): HTMLAnchorElement[] {
  const page = root.ownerDocument;
  const walker = page.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  const nodes: Text[] = [];
  while (walker.nextNode()) nodes.push(walker.currentNode as Text);
  const links: HTMLAnchorElement[] = [];
  for (const node of nodes) {
    if (!/:\/\/|www\.|@/i.test(node.data) || node.parentElement?.closest("a[href]")) continue;
    const pieces = withLinks(node.data).map(({ text, href }) => {
      if (!href || !wanted.test(href)) return text;
      const link = Object.assign(page.createElement("a"), { href, textContent: text });
      links.push(link);
      return link;
    });
    if (pieces.every((piece) => typeof piece === "string")) continue;
    // One element, so that a flex or grid parent has as many items as before.
    const span = page.createElement("span");
    for (const piece of pieces) span.append(piece);
    node.replaceWith(span);
  }
  return links;
}
