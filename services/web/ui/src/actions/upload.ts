import { type Uploaded, upload } from "../jmap/blobs";
import { perform } from "./index";

/** Uploads the file of a dialog. It has its own lane, so a slow upload delays no change. */
export const queueUpload = (content: Blob): Promise<Uploaded> =>
  perform("local-upload", ({ signal }) => upload(content, { signal }));
