import { Fragment, type JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { onLinkClick } from "./mailto";
import { QuoteToggle } from "./QuoteToggle";
import type { Purpose } from "./subject";
import { type Block, blocks, isForwardedText, splitHistory, withLinks } from "./text";

/** Deeper quotes keep their ">". */
const MAX_DEPTH = 6;

function linked(text: string): (JSX.Element | string)[] {
  return withLinks(text).map(({ text, href }, at) =>
    href ? (
      <a key={at} href={href} target="_blank" rel="noopener noreferrer" onClick={onLinkClick}>
        {text}
      </a>
    ) : (
      text
    ),
  );
}

function blocksOf(text: string, depth: number, purpose: Purpose): Block[] {
  if (depth >= MAX_DEPTH) return [{ text, isQuoted: false }];
  const [own, history] = purpose === "reply" ? splitHistory(text) : [text, ""];
  return history ? [...blocks(own), { text: history, isQuoted: true }] : blocks(text);
}

/** Plain text with links. A quote that follows the whole answer is collapsed, unless it is a forward. */
export function TextBody({ text, depth, purpose }: { text: string; depth: number; purpose: Purpose }): JSX.Element {
  const [isQuoteOpen, setQuoteOpen] = useState(false);
  const all = useMemo(() => blocksOf(text, depth, purpose), [text]);
  const last = all.findLastIndex(({ isQuoted }) => isQuoted);
  // Only a signature may follow it.
  const isTrailing = depth === 0 && last > 0 && /^\s*(?:$|-- ?\n)/.test(all[last + 1]?.text ?? "");
  return (
    <>
      {all.map(({ text, isQuoted }, at) => {
        if (!isQuoted)
          return (
            <div key={at} class="text-block">
              {linked(`${text}\n`)}
            </div>
          );
        const isFolding = isTrailing && at === last && purpose !== "forward" && !isForwardedText(text);
        return (
          <Fragment key={at}>
            {isFolding && <QuoteToggle isOpen={isQuoteOpen} onToggle={() => setQuoteOpen(!isQuoteOpen)} />}
            {(!isFolding || isQuoteOpen) && (
              <blockquote>
                <TextBody text={text} depth={depth + 1} purpose="new" />
              </blockquote>
            )}
          </Fragment>
        );
      })}
    </>
  );
}
