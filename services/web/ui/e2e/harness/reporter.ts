import { appendFileSync } from "node:fs";
import type { FullConfig, FullResult, Reporter, Suite, TestCase } from "@playwright/test/reporter";
import { cpuSeconds } from "./cpu";

/** Prints the line that tests/run.sh adds up, and appends each test's CPU time to $POSTINO_TEST_TIMES. */
export default class Totals implements Reporter {
  private suite: Suite | undefined;
  private charged = cpuSeconds(process.pid);

  onBegin(_: FullConfig, suite: Suite): void {
    this.suite = suite;
  }

  /** Tests run one at a time, so each is charged with the time since the previous one. */
  onTestEnd(test: TestCase): void {
    const path = process.env.POSTINO_TEST_TIMES;
    if (!path) return;
    const used = Math.max(0, cpuSeconds(process.pid) - this.charged);
    this.charged += used;
    // The path starts with the root and the project.
    appendFileSync(path, `${used.toFixed(2)} web ${test.titlePath().slice(2).join(" ")}\n`);
  }

  onEnd({ status }: FullResult): void {
    const outcomes = this.suite?.allTests().map((test) => test.outcome()) ?? [];
    const count = (wanted: string): number => outcomes.filter((outcome) => outcome === wanted).length;
    const totals = `${count("expected")} passed; ${count("unexpected")} failed; ${count("skipped")} ignored`;
    console.log(`test result: ${status === "passed" ? "ok" : "FAILED"}. ${totals}`);
  }
}
