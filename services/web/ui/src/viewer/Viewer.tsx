import { ChevronLeft, ChevronRight } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { downloadUrl } from "../jmap/blobs";
import type { MailFile } from "../mail/files";
import { IconButton } from "../shared/Button";
import { Dialog } from "../shared/Dialog";
import { Notice } from "../shared/Status";
import { AttachedMessage } from "./AttachedMessage";
import { t } from "./messages";
import "./viewer.css";

interface Props {
  files: MailFile[];
  first: MailFile;
  onClose: () => void;
}

function Picture({ url, name }: { url: string; name: string }): JSX.Element {
  const [isBroken, setBroken] = useState(false);
  if (isBroken) return <Notice tone="warning">{t.unreadable}</Notice>;
  return <img class="viewer-image" src={url} alt={name} onError={() => setBroken(true)} />;
}

/** Shows a message's files, one at a time. A PDF goes to the browser's own viewer. */
export function Viewer({ files, first, onClose }: Props): JSX.Element {
  const [at, setAt] = useState(files.findIndex(({ blobId }) => blobId === first.blobId));
  const file = files[at] ?? first;
  const { blobId, name, type, kind } = file;
  const url = downloadUrl(blobId, name, type);
  const step = (by: number): void => setAt((at + by + files.length) % files.length);
  return (
    <Dialog title={name} onClose={onClose}>
      <div class="viewer" key={blobId}>
        {kind === "image" && <Picture url={url} name={name} />}
        {kind === "pdf" && <iframe class="viewer-pdf" src={`${url}&inline=1`} title={name} />}
        {(kind === "message" || kind === "tnef") && <AttachedMessage file={file} />}
      </div>
      <div class="viewer-foot row">
        {files.length > 1 && (
          <span class="row">
            <IconButton icon={ChevronLeft} label={t.previous} onClick={() => step(-1)} />
            <span class="muted">{t.position(at + 1, files.length)}</span>
            <IconButton icon={ChevronRight} label={t.next} onClick={() => step(1)} />
          </span>
        )}
        {(kind === "image" || kind === "pdf") && (
          <a class="button" href={`${url}&inline=1`} target="_blank" rel="noopener">
            {t.newTab}
          </a>
        )}
        <a class="button" href={url} download={name}>
          {t.download}
        </a>
      </div>
    </Dialog>
  );
}
