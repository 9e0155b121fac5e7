import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { type Action, type Handler, type Host, type Lane, Queue } from "./Queue";
import { judgeFailure, judgeStatus, MAX_FAULTS, type Verdict } from "./retry";
import { numbered } from "./sequence";

const STORED = { isStored: true };

/** A tab whose clock stands still: only `wake` ends a pause. Errors are verdicts. */
function openTab(tab: string, disk = new Map<string, Action>(), host: Partial<Host> = {}): Queue {
  return new Queue({
    tab,
    read: () => structuredClone([...disk.values()]).reverse(),
    write: (action) => Boolean(disk.set(action.id, action)),
    erase: (id) => disk.delete(id),
    now: () => 0,
    sleep: () => new Promise(() => undefined),
    judge: (error) => error as Verdict,
    isPaused: () => false,
    onChange: () => undefined,
    report: assert.ifError,
    ...host,
  });
}

async function wake(queue: Queue, times: number): Promise<void> {
  for (let time = 0; time < times; time++) await settle().then(() => queue.wake());
}

/** Two tabs add actions, and are replaced. The network drops, delays and repeats their requests. */
async function simulate(seed: number): Promise<void> {
  let state = seed;
  const random = (below: number): number => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
  const pick = <T>(all: T[]): T => all[random(all.length)] as T;
  const disk = new Map<string, Action>();
  const network: (() => void)[] = [];
  let [number, opened, isPaused] = [0, 0, false];
  const lanes = (["changes", "sends"] as const).map((lane) => {
    const [asked, applied, done]: [number[], number[], number[]] = [[], [], []];
    let highest = 0;
    const serve = (value: number, sequence: number): string[] => {
      if (sequence < highest) return ["superseded"];
      if (applied.at(-1) !== value) applied.push(value);
      highest = sequence;
      return [];
    };
    const send = (value: number, sequence: string) =>
      new Promise<{ failures: string[] }>((resolve, reject) => {
        const copies = random(3);
        for (let copy = 0; copy < copies; copy++) network.push(() => resolve({ failures: serve(value, +sequence) }));
        if (!copies || random(2)) network.push(() => reject("outage"));
      });
    const handler: Handler<number> = {
      lane,
      async run(value, attempt) {
        assert(!isPaused);
        const next = (): string => String(++number);
        const { failures } = await numbered(attempt, String(value), next, (sequence) => send(value, sequence));
        if (failures[0]) throw judgeFailure(failures[0]);
      },
      done: (value) => done.push(value),
    };
    return { lane, handler, asked, applied, done };
  });
  const open = (): { name: string; queue: Queue } => {
    const name = `tab${++opened}`;
    const queue = openTab(name, disk, { isPaused: () => isPaused });
    for (const { lane, handler } of lanes) queue.handlers.set(lane, handler);
    return { name, queue };
  };
  const tabs = [open(), open()];
  for (let step = 0; step < 100 || disk.size || network.length; step++) {
    assert(step < 5000, `seed ${seed} does not end`);
    const [tab, { lane, handler, asked }, choice] = [pick(tabs), pick(lanes), random(20)];
    const { name, queue } = tab;
    if (choice < 3 && step < 100) {
      asked.push(step);
      queue.add(lane, handler, step, STORED);
    } else if (choice === 3) {
      // The old tab still gets its responses, as one that was only suspended.
      Object.assign(tab, open());
      pick(tabs).queue.adopt(name);
    } else if (choice === 4) isPaused = !isPaused && step < 100;
    else if (choice < 13) queue.wake();
    else network.splice(random(network.length), 1)[0]?.();
    await settle();
  }
  for (const { asked, applied, done } of lanes) {
    assert.deepEqual({ seed, applied, done }, { seed, applied: asked, done: asked });
  }
}

test("actions apply in order and finish once, whatever the network and the tabs do", async () => {
  for (let seed = 1; seed <= 40; seed++) await simulate(seed);
});

test("an outage is repeated for ever, a fault a few times, and a refusal never", async () => {
  for (const status of [0, 408, 429, 502, 503, 504]) assert.equal(judgeStatus(status, ""), "outage");
  assert.deepEqual([judgeStatus(500, ""), judgeStatus(403, "")], ["fault", "refusal"]);
  const queue = openTab("tab");
  const tries = { forbidden: 0, serverFail: 0, serverUnavailable: 0, behind: 0 };
  const run = async (type: keyof typeof tries): Promise<void> => {
    tries[type]++;
    throw judgeFailure(type);
  };
  const [refused, failed] = Object.keys(tries).map((type) => queue.add("", { lane: "sends", run }, type, STORED));
  await wake(queue, 30);
  assert(refused && failed);
  await assert.rejects(refused.result, /refusal/);
  await assert.rejects(failed.result, /fault/);
  assert.deepEqual([tries.forbidden, tries.serverFail, tries.behind], [1, MAX_FAULTS, 0]);
  assert(tries.serverUnavailable > 20);
});

test("a hanging action holds up only its lane, until another tab cancels it", async () => {
  const disk = new Map<string, Action>();
  const queue = openTab("one", disk);
  const signals = new Map<string, AbortSignal>();
  const run: Handler<string>["run"] = (name, { signal, save }) => {
    save("progress");
    return new Promise(() => signals.set(name, signal));
  };
  const add = (lane: Lane, name: string) => queue.add("", { lane, run }, name, STORED);
  const [first] = [add("sends", "first"), add("sends", "second"), add("urgent", "undo")];
  await settle();
  assert.deepEqual([...signals.keys()], ["first", "undo"]);
  assert.equal(openTab("other", disk).cancel(first.id)?.data, "progress");
  await wake(queue, 2);
  await assert.rejects(first.result, { name: "AbortError" });
  assert(signals.get("first")?.aborted && signals.has("second"));
});

test("a page whose user has changed leaves the stored actions alone", async () => {
  const disk = new Map<string, Action>();
  const [sender, heir] = [openTab("sender", disk), openTab("heir", disk)];
  const saves: ((data: string) => void)[] = [];
  const run: Handler<string>["run"] = (_, { save }) => new Promise(() => saves.push(save));
  sender.add("send", { lane: "sends", run }, "message", STORED);
  await settle();
  const before = structuredClone(disk);
  for (const queue of [sender, heir]) queue.detach();
  heir.adopt("sender");
  assert.throws(() => saves[0]?.("progress"), { name: "AbortError" });
  assert.deepEqual(disk, before);
});

test("a repeat keeps its number until it is superseded, also with a full disk", async () => {
  const queue = openTab("tab", undefined, { write: () => false });
  const fates = ["lost", "serverUnavailable", "superseded"];
  const sent: string[] = [];
  let number = 0;
  const send = async (sequence: string): Promise<{ failures: string[] }> => {
    sent.push(sequence);
    const failures = fates.splice(0, 1);
    return failures[0] === "lost" ? Promise.reject("outage") : { failures };
  };
  const run: Handler<string>["run"] = async (body, attempt) => {
    if ((await numbered(attempt, body, () => String(++number), send)).failures.length) throw "outage";
  };
  for (const body of ["same", "same"]) queue.add("", { lane: "changes", run }, body, STORED);
  await wake(queue, 5);
  assert.deepEqual(sent, ["1", "1", "1", "2", "3"]);
});
