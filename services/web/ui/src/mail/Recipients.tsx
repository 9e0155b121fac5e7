import type { JSX } from "preact";
import type { Address } from "../jmap/types";
import { formatTime } from "../shared/format";
import type { Content } from "./content";
import { type Summary, shortName } from "./emails";
import { t } from "./messages";
import { withoutOverrides } from "./text";

const full = ({ name, email }: Address): string => withoutOverrides(name ? `${name} <${email}>` : email);

interface Props {
  email: Pick<Summary, "from" | "to" | "subject"> & { receivedAt?: string };
  content: Content | undefined;
}

export function HeaderList({ email, content }: Props): JSX.Element {
  const date = content?.sentAt ?? email.receivedAt;
  const fields: [string, string[] | undefined][] = [
    [t.from, email.from?.map(full)],
    [t.to, email.to?.map(full)],
    [t.cc, content?.cc?.map(full)],
    [t.bcc, content?.bcc?.map(full)],
    [t.replyTo, content?.replyTo?.map(full)],
    [t.subject, email.subject ? [email.subject] : []],
    [t.date, date ? [formatTime(date, { dateStyle: "full", timeStyle: "long" })] : []],
  ];
  return (
    <dl class="header-list">
      {fields.map(([label, values]) =>
        values?.length ? (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{values.map((value, at) => [at > 0 && ", ", <bdi key={at}>{value}</bdi>])}</dd>
          </div>
        ) : null,
      )}
    </dl>
  );
}

/** One line that opens to show all addresses. */
export function Recipients({ email, content }: Props): JSX.Element {
  const all = [email.to, content?.cc, content?.bcc].flatMap((addresses) => addresses ?? []);
  return (
    <details class="recipients">
      <summary class="truncate">
        {t.to}: {all.map((address) => `\u2068${shortName(address)}\u2069`).join(", ") || t.noRecipients}
      </summary>
      <HeaderList email={email} content={content} />
    </details>
  );
}
