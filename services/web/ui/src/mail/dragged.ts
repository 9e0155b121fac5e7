/** The markup that a drag takes from a message: the selection, or else the link or image under the pointer. */
export function draggedHtml(page: Document, target: Node): string {
  const selection = page.getSelection();
  const isSelected = selection && !selection.isCollapsed && selection.containsNode(target, true);
  const range = isSelected ? selection.getRangeAt(0) : page.createRange();
  if (!isSelected) range.selectNode(target);
  let content: Node = range.cloneContents();
  // A part of a bold or linked phrase stays so, and rows stay in their table.
  for (let node: Node | null = range.commonAncestorContainer; node && node !== page.body; node = node.parentNode) {
    if (node.nodeType !== Node.ELEMENT_NODE) continue;
    if (!/^(?:inline|table|table-row.*)$/.test(getComputedStyle(node as Element).display)) break;
    const wrapper = node.cloneNode();
    wrapper.appendChild(content);
    content = wrapper;
  }
  const root = page.createElement("div");
  root.append(content);
  return root.innerHTML;
}
