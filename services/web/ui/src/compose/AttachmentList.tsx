import { Paperclip, RotateCw, X } from "lucide-preact";
import type { JSX } from "preact";
import { downloadUrl } from "../jmap/blobs";
import { session } from "../jmap/client";
import { IconButton } from "../shared/Button";
import { size } from "../shared/format";
import { common } from "../shared/messages";
import type { Draft } from "./Draft";
import { progress } from "./files";
import { t } from "./messages";

/** A draft's files and uploads. */
export function AttachmentList({ draft }: { draft: Draft }): JSX.Element | null {
  const { attachments } = draft.content.value;
  const files = attachments.filter(({ cid }) => !cid);
  const uploads = draft.uploads.list.value;
  if (!files.length && !uploads.length) return null;
  return (
    <ul class="compose-files" aria-label={t.attachments}>
      {files.map((file) => (
        <li key={file.key} class="row">
          <Paperclip size={14} aria-hidden />
          <a
            class="truncate"
            href={downloadUrl(file.blobId, file.name, file.type, session().ownId)}
            download={file.name}
          >
            {file.name}
          </a>
          <span class="muted">{size(file.size)}</span>
          <IconButton
            icon={X}
            label={t.remove(file.name)}
            onClick={() => draft.edit({ attachments: attachments.filter(({ key }) => key !== file.key) })}
          />
        </li>
      ))}
      {uploads.map(({ file, error, canRetry }) => (
        <li key={file.key} class={error ? "row wrong" : "row"}>
          <Paperclip size={14} aria-hidden />
          <span class="truncate">{file.name}</span>
          {error ? (
            <span role="alert">{error}</span>
          ) : (
            <progress value={progress.value[file.key] ?? 0} aria-label={t.uploading(file.name)} />
          )}
          {canRetry && <IconButton icon={RotateCw} label={common.retry} onClick={() => draft.uploads.start(file)} />}
          <IconButton
            icon={X}
            label={t.remove(file.name)}
            onClick={() => {
              draft.uploads.remove(file);
              draft.remember();
            }}
          />
        </li>
      ))}
    </ul>
  );
}
