import { ImageOff, Lock, ShieldAlert } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { preferences, updatePreferences } from "../settings/preferences";
import { Button } from "../shared/Button";
import { toastError } from "../shared/overlays";
import { Attachments } from "./Attachments";
import { type Content, isSigned, plainText, senderProblem } from "./content";
import type { Summary } from "./emails";
import { isEncrypted } from "./encrypted";
import { files } from "./files";
import { HtmlBody, viewUrl } from "./HtmlBody";
import { t } from "./messages";
import { isFrom } from "./sender";
import { purposeOf } from "./subject";
import { TextBody } from "./TextBody";

interface Props {
  /** An attached message has its blob id as `id`. */
  email: Pick<Summary, "id" | "from" | "subject">;
  content: Content;
}

export function MessageBody({ email, content }: Props): JSX.Element {
  const [wantsImages, setWantsImages] = useState(false);
  const [text, problem] = [plainText(content), senderProblem(content)];
  // A forged From must not inherit the trust in that address.
  const address = email.from?.[0]?.email.toLowerCase();
  const sender = address && !problem && isFrom(address, content) ? address : undefined;
  const trusted = preferences.value.imageSenders;
  const loadsImages = content.hasRemoteImages && (wantsImages || (sender !== undefined && trusted.includes(sender)));
  return (
    <>
      {problem && (
        <div class={`notice message-notice tone-${problem === "forged" ? "danger" : "warning"}`} role="note">
          <ShieldAlert size={16} aria-hidden />
          <p>{t[problem]}</p>
        </div>
      )}
      {isSigned(content) && <p class="muted">{t.signed}</p>}
      {!isSigned(content) && isEncrypted(content["header:Content-Type"] ?? "", text ?? "") && (
        <div class="notice message-notice tone-info" role="note">
          <Lock size={16} aria-hidden />
          <p>{t.encrypted}</p>
        </div>
      )}
      {content.hasRemoteImages && !loadsImages && (
        <div class="notice message-notice images-notice">
          <ImageOff size={16} aria-hidden />
          <p>{t.imagesBlocked}</p>
          <div class="row">
            <Button variant="quiet" onClick={() => setWantsImages(true)}>
              {t.loadImages}
            </Button>
            {sender && (
              <Button
                variant="quiet"
                onClick={() => updatePreferences({ imageSenders: [...trusted, sender] }).catch(toastError)}
              >
                {t.alwaysLoadImages}
              </Button>
            )}
          </div>
        </div>
      )}
      {text === undefined ? (
        <HtmlBody key={loadsImages} purpose={purposeOf(email.subject)} src={viewUrl(email.id, { loadsImages })} />
      ) : (
        text && (
          <div class="text-body">
            <TextBody text={text} depth={0} purpose={purposeOf(email.subject)} />
          </div>
        )
      )}
      <Attachments parts={files(content)} />
    </>
  );
}
