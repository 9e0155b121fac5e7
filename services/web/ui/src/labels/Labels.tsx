// Labels in the list and in the sidebar.
import { Forward, Reply, Tag } from "lucide-preact";
import type { JSX } from "preact";
import type { Filed } from "../mail/emails";
import { t as mail } from "../mail/messages";
import { findFolder, STARRED, searchHref, searchText } from "../mail/view";
import { count } from "../shared/format";
import { encode, type Label } from "./keyword";
import { t } from "./messages";
import { keywordsOf, labelFor, listLabels, offeredLabels, STANDARD } from "./state";
import { useUnread } from "./unread";
import "./labels.css";

/** The most labels that a row names. */
const IN_ROW = 2;
/** Those of the first standard labels, near Thunderbird's colours. */
const TONES = ["danger", "warning", "success"];

export const classOf = ({ keyword }: Label): string =>
  `badge label-tag truncate tone-${TONES[STANDARD.indexOf(keyword)] ?? "info"}`;

/** The search that finds this label, and no folder. */
export function searchFor({ keyword, name }: Label): string {
  const text = encode(name) === keyword && !/["“”]/.test(name) ? name : keyword;
  const operator = findFolder(text.toLowerCase()) || /^anywhere$/i.test(text) ? "tag" : "label";
  return /[\s()]/.test(text) ? `${operator}:"${text}"` : `${operator}:${text}`;
}

/** A search for one label has that label's name. */
export function searchTitle(): string {
  if (searchText.value === STARRED) return mail.starredMail;
  return offeredLabels.value.find((label) => searchFor(label) === searchText.value)?.name ?? mail.results;
}

export function RowMarks({ emails }: { emails: Filed[] }): JSX.Element {
  const labels = keywordsOf(emails).map(labelFor);
  const others = labels.slice(IN_ROW).map(({ name }) => name);
  const has = (keyword: string): boolean => emails.some(({ keywords }) => keywords[keyword]);
  return (
    <>
      {labels.slice(0, IN_ROW).map((label) => (
        <bdi key={label.keyword} class={classOf(label)} title={label.name}>
          {label.name}
        </bdi>
      ))}
      {others.length > 0 && (
        <span class="row-count" title={others.join(", ")}>
          +{others.length}
        </span>
      )}
      {has("$answered") && <Reply size={14} role="img" aria-label={t.answered} />}
      {has("$forwarded") && <Forward size={14} role="img" aria-label={t.forwarded} />}
    </>
  );
}

export function LabelLinks({ onLeave }: { onLeave: (() => void) | undefined }): JSX.Element | null {
  const labels = listLabels();
  const counts = useUnread(labels.map(({ keyword }) => keyword));
  if (labels.length === 0) return null;
  return (
    <ul class="label-links" aria-label={t.labels}>
      {labels.map((label) => {
        const search = searchFor(label);
        const isCurrent = searchText.value === search;
        const unread = counts?.get(label.keyword);
        return (
          <li key={label.keyword} class={isCurrent ? "folder is-current" : "folder"}>
            <a class="row" href={searchHref(search)} aria-current={isCurrent ? "page" : undefined} onClick={onLeave}>
              <Tag size={16} aria-hidden />
              <bdi class="truncate">{label.name}</bdi>
              {unread && (
                <>
                  <span class="folder-count" aria-hidden>
                    {count(unread.count)}
                    {unread.isPartial && "+"}
                  </span>
                  <span class="visually-hidden">, {mail.unreadCount(unread.count)}</span>
                </>
              )}
            </a>
          </li>
        );
      })}
    </ul>
  );
}
