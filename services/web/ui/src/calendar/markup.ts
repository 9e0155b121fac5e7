// DESCRIPTION is plain text (RFC 5545 section 3.8.1.5), but Google Calendar and others write HTML into it.

/** Text that only mentions a tag, such as "<b>", has no end tag. */
export const isHtml = (text: string): boolean =>
  /<br\s*\/?>|<\/(?:a|b|i|u|p|div|span|font|strong|em|[ou]l|li|h[1-6]|table|blockquote|html|html-blob)>/i.test(text);

/** Keeps "<https://…>" and "<pat@…>", which a parser would take for tags. */
export const escapeBrackets = (html: string): string =>
  html.replace(/<(?=https?:|mailto:|tel:|[\w.+-]{1,64}@)/gi, "&lt;");

export function webLink(text: string | null): URL | undefined {
  try {
    return text && /^https?:\/\/\S+$/i.test(text) ? new URL(text) : undefined;
  } catch {
    return undefined;
  }
}
