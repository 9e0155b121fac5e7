import type { JSX } from "preact";
import { request } from "../shared/http";
import { messages } from "../shared/i18n";
import type { MenuItem } from "../shared/Menu";
import { common } from "../shared/messages";
import { ask, show } from "../shared/overlays";
import { Notice } from "../shared/Status";
import { url } from "./api";
import { Checkbox, Input, Select } from "./Input";
import type { Account, Schemas } from "./types";

export const own = messages("offboarding", {
  offboard: "Offboard",
  colleague: "Colleague",
  hint: "The account becomes a shared mailbox for this colleague, who also takes over its meetings.",
  cancel: "Cancel the meetings instead",
  preview: "Preview",
  planned: "These steps will be taken:",
  taken: "These steps were taken:",
  unfinished: (why: string) => `Not finished: ${why}. Offboard the account again.`,
  convert: "Change type",
  kind: "Type",
  user: "Person",
  shared: "Shared mailbox, without a login",
  room: "Room, which accepts invitations by itself",
  effect: "Mail and calendars stay. All logins end, and a new person starts disabled.",
});

function Steps({ heading, report }: { heading: string; report: Schemas["Offboarding"] }): JSX.Element {
  return (
    <>
      <p>{heading}</p>
      <ul lang="en">
        {report.steps.map((step, index) => (
          <li key={index}>{step.text}</li>
        ))}
      </ul>
      {report.unfinished && <Notice tone="warning">{own.unfinished(report.unfinished)}</Notice>}
    </>
  );
}

/** The action that offboards an account, after it has shown a dry run. */
export function offboarding(address: string, onDone: () => void): MenuItem {
  const title = `${own.offboard}: ${address}`;
  const post = (body: object): Promise<Schemas["Offboarding"]> =>
    request<Schemas["Offboarding"]>("POST", url(["accounts", address, "offboard"]), body);
  const run = (): void =>
    ask({
      title,
      body: (
        <>
          <Input label={own.colleague} name="to" hint={own.hint} />
          <Checkbox label={own.cancel} name="cancel" />
        </>
      ),
      submit: own.preview,
      onSubmit: async (value) => {
        const choice = { to: value("to").trim(), cancelMeetings: Boolean(value("cancel")) };
        const plan = await post({ ...choice, dryRun: true });
        ask({
          title,
          body: <Steps heading={own.planned} report={plan} />,
          submit: own.offboard,
          isDestructive: true,
          onSubmit: async () => {
            show(title, <Steps heading={own.taken} report={await post(choice)} />);
            onDone();
          },
        });
      },
    });
  return { label: own.offboard, run };
}

/** The action that turns an account into a shared mailbox, a room or a person. */
export function converting({ address, shared, room }: Account, onDone: () => void): MenuItem {
  const current = room ? "room" : shared ? "shared" : "user";
  const options = { user: own.user, shared: own.shared, room: own.room };
  const run = (): void =>
    ask({
      title: `${own.convert}: ${address}`,
      body: <Select label={own.kind} name="kind" value={current} options={options} hint={own.effect} />,
      submit: common.save,
      onSubmit: (value) => request("PUT", url(["accounts", address, "kind"]), { kind: value("kind") }).then(onDone),
    });
  return { label: own.convert, run };
}
