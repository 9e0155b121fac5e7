import type { JSX } from "preact";

const EXAMPLES = [
  "from:alice",
  "to:me",
  "cc:bob",
  'subject:"two words"',
  "subject:(both words)",
  "has:attachment",
  "filename:pdf",
  "is:unread",
  "is:starred",
  "label:work",
  "in:sent",
  "in:anywhere",
  "after:2026-01-31",
  "before:2026-12-01",
  "newer_than:7d",
  "older_than:1y",
  "larger:5M",
  "smaller:20K",
  "-word",
  "this AND that",
  "this OR that",
];

/** An example of each search operator. */
export function SearchHelp(): JSX.Element {
  return (
    <ul class="search-help" lang="en">
      {EXAMPLES.map((example) => (
        <li key={example}>
          <code>{example}</code>
        </li>
      ))}
    </ul>
  );
}
