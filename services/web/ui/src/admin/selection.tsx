import { type Signal, signal } from "@preact/signals";
import type { JSX } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { errorText } from "../shared/http";
import { ask, show, toast } from "../shared/overlays";

interface Batch<T> {
  title: string;
  warning: string;
  submit: string;
  isDestructive: boolean;
  rows: T[];
  name: (row: T) => string;
  /** Throws unless the whole row has changed. */
  change: (row: T) => Promise<void>;
  summary: (changed: number, all: number) => string;
  /** Gets the rows that have changed. */
  onDone: (changed: T[]) => void;
}

function Progress({
  done,
  all,
  onClose,
}: {
  done: Signal<number>;
  all: number;
  onClose: () => void;
}): JSX.Element | null {
  useLayoutEffect(() => onClose, []);
  return done.value > 0 ? <p class="muted">{`${done.value} / ${all}`}</p> : null;
}

/** Asks, changes one row after the other, and lists each failure. Closing the dialog stops after the current row. */
export function changeEach<T>({ warning, rows, name, change, summary, onDone, ...question }: Batch<T>): void {
  const done = signal(0);
  let isClosed = false;
  const stop = (): void => {
    isClosed = true;
  };
  ask({
    ...question,
    body: (
      <>
        <p>{warning}</p>
        <Progress done={done} all={rows.length} onClose={stop} />
      </>
    ),
    onSubmit: async () => {
      const changed: T[] = [];
      const failures: JSX.Element[] = [];
      for (const row of rows) {
        if (isClosed) break;
        try {
          await change(row);
          changed.push(row);
        } catch (error) {
          failures.push(
            <li key={done.value}>
              {name(row)}
              <p class="muted">{errorText(error)}</p>
            </li>,
          );
        }
        done.value++;
      }
      const text = summary(changed.length, rows.length);
      if (failures.length) show(text, <ul class="stack">{failures}</ul>);
      else toast({ text });
      onDone(changed);
    },
  });
}
