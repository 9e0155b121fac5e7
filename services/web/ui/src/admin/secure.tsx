import type { JSX } from "preact";
import { request } from "../shared/http";
import { messages } from "../shared/i18n";
import type { MenuItem } from "../shared/Menu";
import { ask, show, toastError } from "../shared/overlays";
import { Notice } from "../shared/Status";
import { url } from "./api";
import { CopyButton } from "./CopyButton";
import type { Schemas } from "./types";

type Report = Schemas["SecuringReport"];

export const own = messages("secure", {
  secure: "Secure the account",
  planned: "Use this after a stolen password. It takes these steps:",
  secured: "Account secured",
  partly: "Account partly secured",
  repeat: "Some steps failed. Secure the account again.",
  restore: "To restore the legitimate parts, undo their steps in this order, here or with the commands.",
  command: "Command",
});

function Steps({ report, isDone }: { report: Report; isDone: boolean }): JSX.Element {
  return (
    <div class="stack securing">
      {report.failures.length > 0 && (
        <Notice tone="warning">{[isDone ? own.repeat : "", ...report.failures].join(" ")}</Notice>
      )}
      <p>{isDone ? own.restore : own.planned}</p>
      <ol lang="en">
        {report.steps.map(({ action, restore }) => (
          <li key={action + restore}>
            {action}
            {isDone && restore && (
              <div class="row">
                <code>{restore}</code>
                <CopyButton value={restore} name={own.command} />
              </div>
            )}
          </li>
        ))}
      </ol>
      {report.advice.map((advice) => (
        <p key={advice} class="muted" lang="en">
          {advice}
        </p>
      ))}
    </div>
  );
}

/** The action that shows a dry run of securing an account, and then secures it. */
export function securing(address: string, onDone: () => void): MenuItem {
  const post = (dryRun: boolean) => request<Report>("POST", url(["accounts", address, "secure"]), { dryRun });
  const confirm = (plan: Report): void =>
    ask({
      title: `${own.secure}: ${address}`,
      body: <Steps report={plan} isDone={false} />,
      submit: own.secure,
      isDestructive: true,
      onSubmit: async () => {
        const report = await post(false);
        show(`${report.failures.length > 0 ? own.partly : own.secured}: ${address}`, <Steps report={report} isDone />);
        onDone();
      },
    });
  return { label: own.secure, isDestructive: true, run: () => post(true).then(confirm, toastError) };
}
