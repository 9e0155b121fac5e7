// How long the server holds a message. Times are Unix milliseconds.

/** The server delivers messages in parallel, so those that it releases together can overtake each other. */
const GAP_MS = 1000;
/** An earlier hold seems to last longer than this only if the clock was set back. */
const MAX_HOLD_MS = 300_000;

/** The seconds of a hold that also ends after that of the previous message. */
export function holdSeconds(undoSeconds: number, previousEnd: number, now: number): number {
  const wait = previousEnd + GAP_MS - now;
  return wait > MAX_HOLD_MS ? undoSeconds : Math.max(undoSeconds, Math.ceil(wait / 1000));
}

/** A time after those of the messages that are scheduled for the same minute. */
export function releaseTime(at: number, scheduled: number[]): number {
  return Math.max(at, ...scheduled.filter((time) => time >= at && time < at + 60_000).map((time) => time + GAP_MS));
}

/**
 * The rest of a hold that began between the first request and now. `sendAt` is by the server's clock, so it counts
 * only if it agrees with that.
 */
export function remainingMs(hold: { seconds: number; startedAt: number; sendAt: number }, now: number): number {
  const [earliest, latest] = [hold.startedAt + hold.seconds * 1000, now + hold.seconds * 1000];
  return (hold.sendAt > earliest && hold.sendAt <= latest ? hold.sendAt : earliest) - now;
}
