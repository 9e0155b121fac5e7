// Runs the actions of each lane in order, and repeats each until the server has answered.
// The host supplies storage and time, so this knows no browser.
import { MAX_FAULTS, pauseMs, type Verdict } from "./retry";

/** Lanes do not wait for each other. A "local-" lane is for the work of one open dialog or composer. */
export type Lane = "urgent" | "changes" | "sends" | "slow" | `local-${string}`;

export interface Action<D = unknown> {
  id: string;
  /** Empty for a closure. */
  kind: string;
  lane: Lane;
  order: number;
  /** The tab that runs it. */
  tab: string;
  /** The attempts that have begun. */
  tries: number;
  data: D;
}

export interface Attempt<D = never> {
  lane: Lane;
  /** Aborted when the action is cancelled, or another tab takes it over. */
  signal: AbortSignal;
  isRepeat: boolean;
  /** Stores progress for the next attempt. Throws if `signal` is aborted. */
  save(data: D): void;
  /** Shared by the attempts of one action in this tab. */
  requests: { timeouts: number; unanswered?: { body: string; sequence: string } };
}

export interface Handler<D = unknown, R = unknown> {
  lane: Lane;
  /** Starts again after each temporary error, so it must be harmless twice. */
  run(data: D, attempt: Attempt<D>): Promise<R>;
  done?(data: D, result: R): void;
  failed?(data: D, error: unknown): void;
}

export interface Host {
  tab: string;
  /** The stored actions of all tabs. */
  read(): Action[];
  /** False if the storage refuses it. */
  write(action: Action): boolean;
  erase(id: string): void;
  now(): number;
  sleep(ms: number): Promise<void>;
  judge(error: unknown): Verdict;
  isPaused(action: Action): boolean;
  onChange(actions: Action[]): void;
  /** For the failure of an action that nothing else reports. */
  report(error: unknown): void;
}

interface Caller {
  handler: Handler;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

interface Run {
  id: string;
  abort: AbortController;
  endPause?: () => void;
}

export class Queue {
  readonly handlers = new Map<string, Handler>();
  /** The actions that end with this tab. */
  readonly unstored = new Map<string, Action>();
  private readonly callers = new Map<string, Caller>();
  private readonly runs = new Map<Lane, Run>();
  private added = 0;
  private isDetached = false;

  constructor(private readonly host: Host) {}

  /** Oldest first. */
  list(): Action[] {
    const stored = this.isDetached ? [] : this.host.read();
    return [...stored, ...this.unstored.values()].sort((a, b) => a.order - b.order || (a.id < b.id ? -1 : 1));
  }

  add<D, R>(
    kind: string,
    handler: Handler<D, R>,
    data: D,
    { isStored }: { isStored: boolean },
  ): { id: string; result: Promise<R> } {
    const { tab } = this.host;
    const id = `${tab}-${++this.added}`;
    const order = Math.max(this.host.now(), (this.list().at(-1)?.order ?? 0) + 1);
    const action = { id, kind, lane: handler.lane, order, tab, tries: 0, data };
    const result = new Promise<R>((resolve, reject) => this.callers.set(id, { handler, resolve, reject }));
    // The caller may ignore it.
    result.catch(() => undefined);
    if (isStored && !this.isDetached) this.put(action);
    else this.unstored.set(id, action);
    this.wake();
    return { id, result };
  }

  /** Returns the action, unless it has finished. A request that was sent may still arrive. */
  cancel(id: string): Action | undefined {
    const action = this.find(id);
    if (action) this.remove(id);
    this.update();
    return action;
  }

  /** Takes over the actions of a tab that has closed or is suspended. */
  adopt(tab: string): void {
    for (const action of this.list()) if (action.tab === tab) this.put({ ...action, tab: this.host.tab });
    this.update();
  }

  /** Stops an action of this tab, and passes it to another one. */
  give(id: string, tab: string): void {
    const action = this.find(id);
    if (action?.tab === this.host.tab) this.host.write({ ...action, tab });
    this.update();
  }

  /** Stops all actions, and leaves the stored ones as they are for the next page. */
  detach(): void {
    this.isDetached = true;
    this.unstored.clear();
    this.update();
  }

  /** Repeats failed attempts now. */
  wake(): void {
    for (const run of this.runs.values()) run.endPause?.();
    this.update();
  }

  /** Call it when the storage or the handlers have changed. */
  update(): void {
    const actions = this.list();
    for (const [lane, run] of this.runs) {
      if (actions.some(({ id, tab }) => id === run.id && tab === this.host.tab)) continue;
      this.runs.delete(lane);
      run.abort.abort();
    }
    for (const [id, caller] of this.callers) {
      if (actions.some((action) => action.id === id)) continue;
      this.callers.delete(id);
      caller.reject(AbortSignal.abort().reason);
    }
    const taken = new Set(this.runs.keys());
    for (const action of actions) {
      const { id, kind, lane, tab } = action;
      if (taken.has(lane)) continue;
      taken.add(lane);
      const handler = this.callers.get(id)?.handler ?? this.handlers.get(kind);
      if (!handler || tab !== this.host.tab || this.host.isPaused(action)) continue;
      const run = { id, abort: new AbortController() };
      this.runs.set(lane, run);
      // A handler may use the queue, so it starts after this call.
      queueMicrotask(() => this.repeat(run, handler).catch(this.host.report));
    }
    this.host.onChange(actions);
  }

  private async repeat(run: Run, handler: Handler): Promise<void> {
    const { signal } = run.abort;
    const requests = { timeouts: 0 };
    const save = (data: unknown): void => this.amend(run, { data });
    let faults = 0;
    for (let action = this.current(run); action; action = this.current(run)) {
      const { lane, tries, data } = action;
      if (!this.host.isPaused(action)) {
        const attempt = async (): Promise<unknown> => {
          this.amend(run, { tries: tries + 1 });
          return handler.run(data, { lane, signal, isRepeat: tries > 0, save, requests });
        };
        const [outcome] = await Promise.allSettled([attempt()]);
        const verdict = outcome.status === "rejected" && this.host.judge(outcome.reason);
        const isRepeated = verdict === "outage" || (verdict === "fault" && ++faults < MAX_FAULTS);
        if (!isRepeated) return this.finish(run, handler, outcome);
      }
      await new Promise<void>((resolve) => {
        run.endPause = resolve;
        void this.host.sleep(pauseMs(tries + 1)).then(resolve);
      });
    }
  }

  private finish(run: Run, handler: Handler, outcome: PromiseSettledResult<unknown>): void {
    const action = this.current(run);
    if (!action) return;
    const caller = this.callers.get(run.id);
    this.callers.delete(run.id);
    this.runs.delete(action.lane);
    this.cancel(run.id);
    if (outcome.status === "fulfilled") {
      caller?.resolve(outcome.value);
      handler.done?.(action.data, outcome.value);
    } else {
      caller?.reject(outcome.reason);
      handler.failed?.(action.data, outcome.reason);
      if (!caller && !handler.failed) this.host.report(outcome.reason);
    }
  }

  /** The run's action. If that is gone or belongs to another tab now, the run is aborted. */
  private current(run: Run): Action | undefined {
    const action = this.find(run.id);
    if (action?.tab !== this.host.tab) this.update();
    return run.abort.signal.aborted ? undefined : action;
  }

  private amend(run: Run, patch: Partial<Action>): void {
    const action = this.current(run);
    if (!action) throw run.abort.signal.reason;
    this.put({ ...action, ...patch });
    this.update();
  }

  private find(id: string): Action | undefined {
    return this.list().find((action) => action.id === id);
  }

  /** An action that the storage refuses continues in memory. Its outdated record must not run again. */
  private put(action: Action): void {
    if (!this.unstored.has(action.id) && this.host.write(action)) return;
    this.host.erase(action.id);
    this.unstored.set(action.id, action);
  }

  private remove(id: string): void {
    if (!this.unstored.delete(id)) this.host.erase(id);
  }
}
