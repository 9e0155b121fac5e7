import { signal } from "@preact/signals";
import { errorText } from "../shared/http";
import { when } from "../shared/when";
import { type Attachment, type LocalFile, randomId } from "./content";
import { dropFiles, keepFile, readFile, uploadFile } from "./files";

/** A file that is not attached: it is on its way, or has an error. */
interface Upload {
  file: LocalFile;
  error?: string;
  /** Whether it has failed, and the browser still has the content. */
  canRetry?: boolean;
}

/** The uploads that a composer shows. */
export class Uploads {
  readonly list = signal<Upload[]>([]);

  constructor(
    private readonly writer: string,
    private readonly onDone: (attachment: Attachment) => void,
  ) {}

  get bytes(): number {
    return this.list.value.reduce((sum, { file }) => sum + file.size, 0);
  }

  get isRunning(): boolean {
    return this.list.value.some(({ error }) => !error);
  }

  add(content: File, cid: string | null = null): void {
    const { name, size, type } = content;
    const key = randomId();
    keepFile(key, content);
    void this.start({ key, name, size, type: type || "application/octet-stream", cid });
  }

  /** Uploads a file that the browser keeps. */
  async start(file: LocalFile): Promise<void> {
    const entry = { file };
    this.list.value = [...this.without(file), entry];
    try {
      const attachment = await uploadFile(file, this.writer);
      if (!this.list.value.includes(entry)) return;
      this.list.value = this.without(file);
      this.onDone(attachment);
    } catch (error) {
      const failed = { file, error: errorText(error), canRetry: Boolean(await readFile(file.key)) };
      this.list.value = this.list.value.map((other) => (other === entry ? failed : other));
    }
  }

  remove(file: LocalFile): void {
    this.list.value = this.without(file);
    dropFiles([file]);
  }

  settled(): Promise<void> {
    return when(() => !this.isRunning);
  }

  private without({ key }: LocalFile): Upload[] {
    return this.list.value.filter(({ file }) => file.key !== key);
  }
}
