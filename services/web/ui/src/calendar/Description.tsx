// An event's texts and files. Without `hasLinks`, nothing can be clicked.
import { type ComponentChildren, h, type JSX } from "preact";
import { useMemo } from "preact/hooks";
import { onLinkClick } from "../mail/mailto";
import { withLinks, withoutOverrides } from "../mail/text";
import type { Details } from "./api";
import { formatted } from "./formatted";
import { isHtml, webLink } from "./markup";
import { t } from "./messages";

function Link({ href, children }: { href: string; children: ComponentChildren }): JSX.Element {
  return (
    <a href={href} title={href} target="_blank" rel="noopener noreferrer" onClick={onLinkClick}>
      {children}
    </a>
  );
}

export function linked(all: string, hasLinks: boolean): ComponentChildren {
  if (!hasLinks) return all;
  return withLinks(all).map(({ text, href }, at) =>
    href ? (
      <Link key={at} href={href}>
        {text}
      </Link>
    ) : (
      text
    ),
  );
}

function contentOf(parent: Node, hasLinks: boolean): ComponentChildren[] {
  return Array.from(parent.childNodes, (node) => {
    if (!(node instanceof Element)) return linked(node.textContent ?? "", hasLinks);
    const href = hasLinks && node.getAttribute("href");
    const content = contentOf(node, hasLinks && !href);
    if (node.localName === "a") return href ? <Link href={href}>{content}</Link> : content;
    // The page has its own headings.
    if (/^h\d$/.test(node.localName)) return h("p", { class: "is-heading" }, content);
    return h(node.localName, null, ...content);
  });
}

export function Description({ text, hasLinks }: { text: string; hasLinks: boolean }): JSX.Element {
  const isRich = useMemo(() => isHtml(text), [text]);
  const content = useMemo(
    () => (isRich ? contentOf(formatted(text), hasLinks) : linked(text.trim(), hasLinks)),
    [text, hasLinks],
  );
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a long text scrolls
    <div class={isRich ? "event-description" : "event-description is-plain"} dir="auto" tabIndex={0}>
      {content}
    </div>
  );
}

export function Files({ files = [], hasLinks }: { files: Details["attachments"]; hasLinks: boolean }): JSX.Element {
  return (
    <ul class="event-people">
      {files.map(({ name, url }, at) => {
        const link = webLink(url);
        const label = <bdi>{withoutOverrides(name || link?.pathname.split("/").at(-1) || t.unnamedFile)}</bdi>;
        return (
          <li key={at}>
            {link && hasLinks ? <Link href={link.href}>{label}</Link> : label}
            {link && <span class="muted">{link.host}</span>}
          </li>
        );
      })}
    </ul>
  );
}
