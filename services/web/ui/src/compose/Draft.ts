import { signal } from "@preact/signals";
import { isTemporary, JmapError, session } from "../jmap/client";
import { size } from "../shared/format";
import { errorText } from "../shared/http";
import {
  type Conflict,
  type Content,
  newMessageId,
  randomId,
  type SendRequest,
  type Snapshot,
  type Timing,
} from "./content";
import { identityOf } from "./identities";
import { forget, keepCopy } from "./local";
import { reasonFor, t } from "./messages";
import { Uploads } from "./Uploads";
import { createVersion, destroyVersions, findVersions, isInSent } from "./versions";

/** A save follows this long after the last change, and at most `MAX_DELAY_MS` after the first. */
const IDLE_MS = 2000;
const MAX_DELAY_MS = 20_000;
/** Each save writes the attachments again, so automatic saves are 10 seconds apart for each megabyte. */
const SAVED_BYTES_PER_MS = 100;
export const RETRY_MS = 3000;

export interface Problem {
  text: string;
  /** The server's reply for each refused recipient. */
  replies?: Record<string, string>;
}

/** An open draft. It keeps each change in the browser at once, and on the server soon after. */
export class Draft {
  messageId: string;
  /** Called when a conflict has changed `messageId`. */
  onRenamed?: () => Promise<void>;
  readonly writer: string;
  readonly conflict = signal<Conflict | null>(null);
  readonly content;
  readonly uploads = new Uploads((file) => this.edit({ attachments: [...this.content.value.attachments, file] }));
  /** "local": the server cannot be reached or the save is postponed, and the browser has the changes. */
  readonly saving = signal<"idle" | "saving" | "saved" | "local" | "failed">("idle");
  /** "waiting": in the outbox. "unsure": a request to send has no answer yet, so the message may have been sent. */
  readonly sending = signal<"no" | "waiting" | "sending" | "unsure">("no");
  readonly problem = signal<Problem | null>(null);
  /** The local address of each pasted image, by Content-ID. */
  readonly previews = new Map<string, string>();
  emailId: string | null;
  queued: Timing | null = null;
  request: SendRequest | null;

  /** Whether it was restored from the outbox, from which another page may have sent it. */
  private readonly wasQueued: boolean;
  private isDirty = false;
  /** Whether the server may have other versions than `emailId`. */
  private hasStrays = false;
  private replaced: string[];
  private isOutsideDrafts: boolean;
  private saveProblem: Problem | undefined;
  private hasCopy = false;
  private isEnded = false;
  private firstChangeAt: number | undefined;
  /** The earliest time of the next automatic save, by `performance.now()`. */
  private nextSaveAt = 0;
  /** Whether the next automatic save comes later than `MAX_DELAY_MS`. */
  private isPostponed = false;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(snapshot: Snapshot, source: "server" | "browser") {
    this.messageId = snapshot.messageId;
    this.content = signal(snapshot.content);
    this.emailId = snapshot.emailId;
    this.request = snapshot.request;
    this.wasQueued = Boolean(snapshot.queued);
    // Without locks, another tab may be sending it.
    if (navigator.locks) this.queued = snapshot.queued ?? null;
    else if (snapshot.queued) this.problem.value = { text: t.notResumed };
    this.writer = snapshot.writer ?? randomId();
    this.replaced = snapshot.replaced ?? [];
    this.isOutsideDrafts = snapshot.isOutsideDrafts ?? false;
    this.conflict.value = snapshot.conflict ?? null;
    for (const name of snapshot.missing) this.uploads.addMissing(name);
    if (source === "browser" && !this.request) this.edit({});
  }

  /** Whether the server has, or will get, a version. */
  get exists(): boolean {
    return this.emailId !== null || this.isDirty || this.hasStrays;
  }

  /** Whether closing the tab now would lose or delay something. */
  get isAtRisk(): boolean {
    const isUploading = this.uploads.list.value.some(({ file }) => file);
    return (this.isDirty && (!this.hasCopy || this.isPostponed)) || isUploading || this.sending.value !== "no";
  }

  private get attachedBytes(): number {
    return this.content.value.attachments.reduce((sum, file) => sum + file.size, 0);
  }

  edit(patch: Partial<Content>): void {
    this.content.value = { ...this.content.value, ...patch };
    this.isDirty = true;
    if (this.saving.value === "saved") this.saving.value = "idle";
    this.remember();
    this.firstChangeAt ??= Date.now();
    const due = Math.min(IDLE_MS + this.attachedBytes / 1000, this.firstChangeAt + MAX_DELAY_MS - Date.now());
    // Without a copy in the browser, only the server can keep the text.
    const pause = this.hasCopy ? this.nextSaveAt - performance.now() : 0;
    if (pause > MAX_DELAY_MS) {
      this.isPostponed = true;
      this.saving.value = "local";
    } else if (this.isPostponed && !this.hasCopy) {
      this.saving.value = "idle";
    }
    this.saveIn(Math.max(due, pause));
  }

  attach(files: File[]): void {
    for (const file of this.admit(files)) this.uploads.add(file);
    this.remember();
  }

  /** Uploads images for the body. Returns the Content-ID of each, unless it is refused. */
  embed(files: File[]): (string | undefined)[] {
    const admitted = this.admit(files);
    const cids = files.map((file) => {
      if (!admitted.includes(file)) return undefined;
      const cid = newMessageId(this.messageId);
      this.previews.set(cid, URL.createObjectURL(file));
      this.uploads.add(file, cid);
      return cid;
    });
    this.remember();
    return cids;
  }

  /** The files that fit. The others become the draft's problem. */
  private admit(files: File[]): File[] {
    if (this.sending.value !== "no") return [];
    const limit = Math.min(session().maxSizeAttachments, session().maxSizeUpload);
    let room = limit - this.attachedBytes - this.uploads.bytes;
    const refused: File[] = [];
    for (const file of files) {
      if (file.size > room) refused.push(file);
      else room -= file.size;
    }
    const names = refused.map(({ name }) => name).join(", ");
    this.problem.value = refused.length ? { text: t.filesTooLarge(names, size(limit)) } : null;
    return files.filter((file) => !refused.includes(file));
  }

  /** Brings the browser's copy up to date. There is one only while the server lacks something. */
  remember(): void {
    if (this.isEnded) return;
    const snapshot = this.snapshot();
    if (this.isDirty || this.hasStrays || this.queued || this.request || snapshot.missing.length)
      this.hasCopy = keepCopy(snapshot, session().ownId);
    else forget(this.messageId);
  }

  /** Saves the changes. With `date`, it always makes a new version, which has that Date field. */
  save(date?: number): Promise<void> {
    return this.inTurn(async () => {
      // The version that a request names must not be replaced.
      if (this.isEnded || this.request) return;
      clearTimeout(this.timer);
      this.firstChangeAt = undefined;
      if (!this.isDirty && !this.hasStrays && date === undefined) return;
      if (this.saving.value !== "local" || this.isPostponed) this.saving.value = "saving";
      this.nextSaveAt = performance.now() + this.attachedBytes / SAVED_BYTES_PER_MS;
      this.isPostponed = false;
      try {
        await this.write(date);
        if (this.problem.value === this.saveProblem) this.problem.value = null;
        this.saving.value = !this.isDirty ? "saved" : this.isPostponed ? "local" : "idle";
      } catch (error) {
        this.failed(error);
        throw error;
      } finally {
        this.remember();
      }
    });
  }

  /** Destroys this composer's versions on the server. */
  destroy(): Promise<void> {
    return this.inTurn(async () => {
      if (this.emailId || this.hasStrays) await destroyVersions(this.snapshot(), null);
      this.end();
    });
  }

  /** Stops all work and removes the browser's copy. */
  end(): void {
    this.isEnded = true;
    this.queued = null;
    clearTimeout(this.timer);
    for (const { key } of this.uploads.list.value) this.uploads.remove(key);
    for (const url of this.previews.values()) URL.revokeObjectURL(url);
    forget(this.messageId);
  }

  private snapshot(): Snapshot {
    const { messageId, emailId, queued, request, writer, replaced, isOutsideDrafts } = this;
    const missing = this.uploads.list.value.map(({ name }) => name);
    const [content, conflict] = [this.content.value, this.conflict.value];
    return { messageId, emailId, queued, request, writer, replaced, isOutsideDrafts, missing, content, conflict };
  }

  private knownIds(): string[] {
    return this.emailId ? [...this.replaced, this.emailId] : this.replaced;
  }

  private inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.queue.then(work);
    this.queue = done.catch(() => undefined);
    return done;
  }

  private saveIn(ms: number): void {
    clearTimeout(this.timer);
    // `failed` has shown the error.
    this.timer = setTimeout(() => this.save().catch(() => undefined), ms);
  }

  /** Continues as a new message if another client has changed, sent or deleted the draft. */
  private async resolveConflict(): Promise<void> {
    const { own, hasForeign, isGone } = await findVersions(this.snapshot());
    if (!hasForeign && !isGone && !(this.wasQueued && (await isInSent(this.messageId)))) return;
    this.conflict.value = hasForeign ? "changed" : "gone";
    forget(this.messageId);
    this.messageId = newMessageId(identityOf(this.content.value.identityId).email);
    [this.replaced, this.emailId] = [own, null];
    await this.onRenamed?.();
    this.remember();
  }

  private async write(date: number | undefined): Promise<void> {
    if (this.isDirty || date !== undefined) {
      this.hasStrays = true;
      await this.resolveConflict();
      const snapshot = this.snapshot();
      const { emailId, blobs } = await createVersion(snapshot, date ?? Date.now());
      const now = this.content.value;
      this.isDirty = now !== snapshot.content;
      const attachments = now.attachments.map((file) => ({ ...file, blobId: blobs.get(file.key) ?? file.blobId }));
      this.content.value = { ...now, attachments };
      [this.replaced, this.emailId] = [this.knownIds(), emailId];
      this.isOutsideDrafts = false;
      // The copy must name the new blobs before the old ones are destroyed.
      this.remember();
    }
    await destroyVersions(this.snapshot(), this.emailId);
    [this.replaced, this.hasStrays] = [[], false];
  }

  private failed(error: unknown): void {
    this.nextSaveAt = 0;
    this.saving.value = isTemporary(error) && this.hasCopy ? "local" : "failed";
    if (isTemporary(error)) {
      this.saveIn(RETRY_MS);
      return;
    }
    const failure = error instanceof JmapError ? error.failure : undefined;
    const isLost = ({ blobId }: { blobId: string }): boolean => [failure?.notFound].flat().includes(blobId);
    const { attachments } = this.content.value;
    if (attachments.some(isLost)) {
      for (const { name } of attachments.filter(isLost)) this.uploads.addMissing(name);
      this.edit({ attachments: attachments.filter((file) => !isLost(file)) });
    } else {
      this.saveProblem = { text: t.notSaved(reasonFor(failure?.type) ?? errorText(error)) };
      this.problem.value = this.saveProblem;
    }
  }
}
