import { Download } from "lucide-preact";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { Field } from "../../shared/Field";
import { Form } from "../../shared/Form";
import { count } from "../../shared/format";
import { useAction } from "../../shared/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Notice } from "../../shared/Status";
import { url } from "../api";
import { Checkbox, Input } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import type { Schemas } from "../types";
import { ImportReport, type Report } from "./ImportReport";

export const own = messages("importPage", {
  file: "File",
  fileHint: "CSV, a Dovecot passwd-file or postfix-accounts.cf, up to 1 MiB. Existing accounts stay as they are.",
  tooLarge: "The file is larger than 1 MiB. Split it, or use postino account import.",
  domain: "Domain of names without one",
  defaultScheme: "Scheme of passwords without a prefix",
  columns: "Columns",
  columnsHint: "If a heading is not recognised: Login=address; 3=password",
  generatePasswords: "Generate missing passwords",
  preview: "Preview",
  ready: (accounts: string) => `Accounts to add: ${accounts}. Nothing has been changed yet.`,
  added: (accounts: string) => `Accounts added: ${accounts}.`,
  run: "Import",
  resume: "Continue",
  download: "Download passwords",
  once: "The generated passwords cannot be shown again after you leave this page.",
});

type Job = Schemas["AccountImport"];

const send = (job: Job): Promise<Report> => request("POST", url(["accounts", "import"]), job);

async function base64(file: File): Promise<string> {
  if (file.size > 2 ** 20) throw new Error(own.tooLarge);
  const bytes = new Uint8Array(await file.arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

/** The leading space keeps a spreadsheet from running the cell as a formula. */
const cell = (value: string): string => `"${/^[=+\-@]/.test(value) ? " " : ""}${value.replaceAll('"', '""')}"`;

function download(accounts: Report["accounts"]): void {
  const rows = accounts.map((row) => `${cell(row.address)},${row.generatedPassword}\n`);
  const href = URL.createObjectURL(new Blob(["email,password\n", ...rows], { type: "text/csv" }));
  Object.assign(document.createElement("a"), { href, download: "passwords.csv" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

export function Import(): JSX.Element {
  const [preview, setPreview] = useState<{ job: Job; report: Report }>();
  const [result, setResult] = useState<Report>();
  // Those of all files since the page was opened.
  const [generated, setGenerated] = useState<Report["accounts"]>([]);
  const importing = useAction();
  useEffect(() => {
    if (!importing.isBusy) return;
    const warn = (event: Event): void => event.preventDefault();
    addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [importing.isBusy]);

  async function check(value: (name: string) => string, form: HTMLFormElement): Promise<void> {
    const job = {
      file: await base64(new FormData(form).get("file") as File),
      domain: value("domain").trim(),
      defaultScheme: value("defaultScheme").trim(),
      columns: value("columns")
        .split(";")
        .filter((column) => column.trim()),
      generatePasswords: Boolean(value("generatePasswords")),
    };
    setPreview({ job, report: await send({ ...job, dryRun: true }) });
    setResult(undefined);
  }

  /** After an error, it continues with the batch that has failed. */
  async function run(job: Job): Promise<void> {
    let all = result ?? { accounts: [], skipped: [], warnings: [] };
    do {
      const batch = await send({ ...job, after: all.next });
      all = {
        ...batch,
        accounts: [...all.accounts, ...batch.accounts],
        skipped: [...all.skipped, ...batch.skipped],
        warnings: [...all.warnings, ...batch.warnings],
      };
      setResult(all);
      setGenerated((old) => [...old, ...batch.accounts.filter((row) => row.generatedPassword)]);
    } while (all.next);
  }

  const report = result ?? preview?.report;
  const hasWork = result ? Boolean(result.next) : Boolean(report?.accounts.length);
  return (
    <Page title={text.importAccounts}>
      {/* A preview must not outlive the input that it shows. */}
      <div class="card import-form" inert={importing.isBusy} onInput={() => setPreview(undefined)}>
        <Form submit={own.preview} onSubmit={check}>
          <Field label={own.file} hint={own.fileHint}>
            {(field) => <input {...field} type="file" name="file" required />}
          </Field>
          <div class="import-options">
            <Input label={own.domain} name="domain" isOptional />
            <Input label={own.defaultScheme} name="defaultScheme" hint="PLAIN, SHA512, MD5…" isOptional />
            <Input label={own.columns} name="columns" hint={own.columnsHint} isOptional />
          </div>
          <Checkbox label={own.generatePasswords} name="generatePasswords" />
        </Form>
      </div>
      {importing.error && <Notice tone="danger">{importing.error}</Notice>}
      {generated.length > 0 && (
        <Notice tone="warning">
          <div class="page-head">
            {own.once}
            <Button icon={Download} onClick={() => download(generated)}>
              {own.download}
            </Button>
          </div>
        </Notice>
      )}
      {report && !report.refusal && (
        <div class="page-head">
          <h2 aria-live="polite">{(result ? own.added : own.ready)(count(report.accounts.length))}</h2>
          {preview && hasWork && (
            <Button
              variant="primary"
              aria-disabled={importing.isBusy}
              onClick={() => importing.run(() => run(preview.job))}
            >
              {result && !importing.isBusy ? own.resume : own.run}
            </Button>
          )}
        </div>
      )}
      {report && <ImportReport report={report} option={(name) => own[name]} />}
    </Page>
  );
}
