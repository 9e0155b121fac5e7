// What a paste or a drop brings into the editor.

/** The formats that all mail clients show. */
export const isEmbeddable = ({ type }: { type: string }): boolean => /^image\/(?:png|jpeg|gif|webp)$/.test(type);

/** Office programs put a picture of the copied text beside it, which is not what the user means. */
export function hasOnlyFiles({ types, files }: DataTransfer): boolean {
  return files.length > 0 && !(types.includes("text/html") && types.includes("text/plain"));
}

/** The image in a data URL, which many mail clients would not show. */
export function dataFile(url: string): File | undefined {
  const [, subtype, data] = /^data:image\/(png|jpeg|gif|webp);base64,(.*)$/is.exec(url) ?? [];
  try {
    const bytes = Uint8Array.from(atob(data ?? ""), (character) => character.charCodeAt(0));
    return subtype ? new File([bytes], `image.${subtype}`, { type: `image/${subtype}` }) : undefined;
  } catch {
    return undefined;
  }
}

const BLANK = "<div><br></div>";
/** Each rule is matched against the whole document. */
const MAX_RULES = 500;

/** Copies the rules of simple selectors into style attributes. Later rules and classes win, as in Excel's sheets. */
function inlineRules(body: HTMLElement, css: string): void {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(css.replace(/@import[^;]*;/gi, ""));
  const isSimple = (rule: CSSRule): rule is CSSStyleRule =>
    rule instanceof CSSStyleRule && /^[\w\s.,>-]+$/.test(rule.selectorText);
  const weight = ({ selectorText }: CSSStyleRule): number => Number(selectorText.includes("."));
  const rules = [...sheet.cssRules].filter(isSimple).slice(0, MAX_RULES);
  for (const { selectorText, style } of rules.sort((a, b) => weight(a) - weight(b)).reverse()) {
    for (const element of body.querySelectorAll(selectorText)) {
      element.setAttribute("style", `${style.cssText}${element.getAttribute("style") ?? ""}`);
    }
  }
}

function hasLines({ style }: HTMLElement): boolean {
  return [style.borderTopStyle, style.borderBottomStyle, style.borderLeftStyle].some((it) => it && it !== "none");
}

/**
 * Pasted HTML whose tables look the same without their style sheets, which mail does not keep. A table of values
 * without any lines gets a grid. The result is not sanitised.
 */
export function withTableStyles(html: string): string {
  const sheets: string[] = [];
  const bare = html.replace(/<style\b[^>]*>(.*?)(?:<\/style>|$)/gis, (_, css) => {
    sheets.push(css);
    return "";
  });
  const { body } = new DOMParser().parseFromString(bare, "text/html");
  inlineRules(body, sheets.join("\n"));
  for (const table of body.querySelectorAll("table")) {
    // Google Sheets gives the widths of the columns, and 0 for the table.
    if (Number.parseFloat(table.style.width) === 0) table.style.removeProperty("width");
    const cells = [...table.querySelectorAll<HTMLElement>("td, th")];
    const isLayout = table.querySelector("table") || table.parentElement?.closest("table") || cells.length < 2;
    if (isLayout || Number(table.getAttribute("border")) > 0 || cells.some(hasLines)) continue;
    table.style.borderCollapse = "collapse";
    for (const { style } of cells) Object.assign(style, { border: "1px solid #ccc", padding: "2px 6px" });
  }
  // The editor joins a table with one that it touches, and the cursor needs a line after it.
  const startsWithTable = body.textContent.trim().startsWith(body.querySelector("table")?.textContent.trim() ?? "");
  return `${startsWithTable ? BLANK : ""}${body.innerHTML}${BLANK}`;
}
