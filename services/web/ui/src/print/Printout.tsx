import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { plainText } from "../mail/content";
import { files, mailFile } from "../mail/files";
import { viewUrl } from "../mail/HtmlBody";
import { t } from "../mail/messages";
import { HeaderList } from "../mail/Recipients";
import { size } from "../shared/format";
import { embed } from "./embed";
import type { Sheet } from "./sheets";
import "./print.css";

function Embedded({ html, id }: { html: string; id: string }): JSX.Element {
  const host = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (host.current) embed(host.current, html, viewUrl(id));
  }, []);
  return (
    <div>
      <div ref={host} class="printout-html" />
    </div>
  );
}

/** A whole conversation, with nothing collapsed. */
export function Printout({ sheets }: { sheets: Sheet[] }): JSX.Element {
  return (
    <>
      <h1 dir="auto">{sheets[0]?.email.subject?.trim() || t.noSubject}</h1>
      {sheets.map(({ email, content, html }) => {
        const attached = files(content).map((part) => mailFile(part, t.unnamed));
        return (
          <section key={email.id}>
            <HeaderList email={email} content={content} />
            {html ? (
              <Embedded html={html} id={email.id} />
            ) : (
              <div class="text-body text-block">{plainText(content)}</div>
            )}
            {attached.length > 0 && (
              <p class="muted">
                {t.attachments}: {attached.map((file) => `${file.name} (${size(file.size)})`).join(", ")}
              </p>
            )}
          </section>
        );
      })}
    </>
  );
}
