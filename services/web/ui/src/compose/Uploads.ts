import { signal } from "@preact/signals";
import { upload } from "../jmap/blobs";
import { errorText } from "../shared/http";
import { type Attachment, randomId } from "./content";
import { t } from "./messages";

/** A file that is not attached: it is on its way, or has an error. */
export interface Upload {
  key: string;
  name: string;
  /** Absent if the browser no longer has the content. */
  file?: File;
  /** Set for an image that the body shows. */
  cid?: string | null;
  progress: number;
  error?: string;
  abort?: AbortController;
}

/** A draft's uploads. They run one at a time, in the order in which they were added. */
export class Uploads {
  readonly list = signal<Upload[]>([]);
  private queue = Promise.resolve();

  constructor(private readonly onDone: (attachment: Attachment) => void) {}

  get bytes(): number {
    return this.list.value.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
  }

  add(file: File, cid: string | null = null): void {
    const [key, abort] = [randomId(), new AbortController()];
    this.list.value = [...this.list.value, { key, name: file.name, file, cid, progress: 0, abort }];
    this.queue = this.queue.then(() => this.run(key, file, cid, abort.signal));
  }

  /** Lists a file that the user has to attach again. */
  addMissing(name: string): void {
    this.list.value = [...this.list.value, { key: randomId(), name, progress: 0, error: t.attachAgain }];
  }

  remove(key: string): void {
    this.list.value.find((entry) => entry.key === key)?.abort?.abort();
    this.list.value = this.list.value.filter((entry) => entry.key !== key);
  }

  retry({ key, file, cid }: Upload): void {
    this.remove(key);
    if (file) this.add(file, cid);
  }

  /** Resolves when the uploads that were added so far have ended. */
  settled(): Promise<void> {
    return this.queue;
  }

  private change(key: string, patch: Partial<Upload>): void {
    this.list.value = this.list.value.map((entry) => (entry.key === key ? { ...entry, ...patch } : entry));
  }

  private async run(key: string, file: File, cid: string | null, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    try {
      const { blobId, size } = await upload(file, { signal, onProgress: (progress) => this.change(key, { progress }) });
      this.remove(key);
      this.onDone({ key, blobId, size, name: file.name, type: file.type || "application/octet-stream", cid });
    } catch (error) {
      this.change(key, { error: errorText(error) });
    }
  }
}
