import type { JSX } from "preact";
import { messages } from "../../shared/i18n";
import { Await, Badge, Notice } from "../../shared/Status";
import { useGet } from "../api";
import { Filters, filters } from "../Filters";
import { text } from "../messages";
import { Page } from "../Page";
import { Table } from "../Table";
import type { Schemas } from "../types";

export const own = messages("lookupPage", {
  title: "Address lookup",
  steps: "Where its mail goes",
  references: "What refers to it",
  kind: "Kind",
  from: "From",
  to: "To",
  detail: "Detail",
  recipient: "Gets a copy",
});

/** The kinds of steps and of references. */
export const kinds = messages("lookupKinds", {
  alias: "Alias",
  "domain-alias": "Domain alias",
  "catch-all": "Catch-all",
  tag: "Tag",
  group: "Group",
  forwarding: "Forwarding",
  waiting: "Waiting account",
  split: "Unknown here, in a split domain",
  postmaster: "Postmaster",
  srs: "SRS address",
  mailbox: "Mailbox",
  remote: "Remote address",
  "old-server": "Old server",
  unknown: "No such address",
  deferred: "Deferred",
  loop: "Loop",
  repeated: "Also reached another way",
  hidden: "Outside your domains",
  refused: "Refused",
  "group-sender": "May send to the group",
  rule: "Rule",
  share: "Share",
  "send-as": "Send as",
  "send-on-behalf": "Send on behalf",
});

const label = (kind: string): string => kinds[kind as keyof typeof kinds] ?? kind;

function Report({ address }: { address: string }): JSX.Element {
  const report = useGet<Schemas["AddressReport"]>(["addresses", address]);
  return (
    <Await value={report}>
      {({ steps, references, warnings }) => (
        <>
          {warnings.map((warning) => (
            <Notice key={warning}>{warning}</Notice>
          ))}
          <h2>{own.steps}</h2>
          <Table
            label={own.steps}
            rows={steps}
            columns={[
              { title: text.address, cell: (row) => "\u2003".repeat(row.depth) + (row.address || "…") },
              { title: own.kind, cell: (row) => label(row.kind) },
              { title: own.detail, cell: (row) => row.detail },
              { title: text.result, cell: (row) => row.recipient && <Badge>{own.recipient}</Badge> },
            ]}
          />
          <h2>{own.references}</h2>
          <Table
            label={own.references}
            rows={references}
            columns={[
              { title: own.kind, cell: (row) => label(row.kind) },
              { title: own.from, cell: (row) => row.from },
              { title: own.to, cell: (row) => row.to },
              { title: own.detail, cell: (row) => row.detail },
            ]}
          />
        </>
      )}
    </Await>
  );
}

export function Lookup(): JSX.Element {
  const { address } = filters();
  return (
    <Page title={own.title}>
      <Filters fields={{ address: text.address }} />
      {address && <Report key={address} address={address} />}
    </Page>
  );
}
