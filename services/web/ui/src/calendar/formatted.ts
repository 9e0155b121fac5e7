// The part of an HTML description that is shown: structure and links, but no styles or images.
import DOMPurify from "dompurify";
import { escapeBrackets } from "./markup";

const BLOCKS = "blockquote br div h1 h2 h3 h4 h5 h6 hr li ol p pre table tbody td th thead tr ul".split(" ");
const INLINE = "a b code em i s strong sub sup u".split(" ");
const isBlock = (node: Node | null): boolean => BLOCKS.includes(node?.nodeName.toLowerCase() ?? "");

/** Google appends plain lines to the HTML, so a line break counts unless it is beside a block. */
function keepLineBreaks(parent: Node): void {
  for (const node of [...parent.childNodes]) {
    if (!(node instanceof Text)) keepLineBreaks(node);
    else if (node.data.includes("\n")) {
      let text = node.data;
      if (isBlock(node.previousSibling ?? parent)) text = text.trimStart();
      if (isBlock(node.nextSibling ?? parent)) text = text.trimEnd();
      const lines = document.createDocumentFragment();
      for (const [at, line] of text.split("\n").entries())
        lines.append(...(at ? [document.createElement("br")] : []), line);
      node.replaceWith(lines);
    }
  }
}

export function formatted(html: string): DocumentFragment {
  const clean = DOMPurify.sanitize(escapeBrackets(html), {
    ALLOWED_TAGS: [...BLOCKS, ...INLINE],
    ALLOWED_ATTR: ["href"],
    ALLOWED_URI_REGEXP: /^(?:https?:\/\/|mailto:|tel:)/i,
    ALLOW_DATA_ATTR: false,
    ALLOW_ARIA_ATTR: false,
    RETURN_DOM_FRAGMENT: true,
  });
  const fragment = clean ? document.importNode(clean, true) : document.createDocumentFragment();
  keepLineBreaks(fragment);
  return fragment;
}
