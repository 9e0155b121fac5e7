import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { pointer } from "../jmap/client";
import { Button } from "../shared/Button";
import { Dialog } from "../shared/Dialog";
import { Field } from "../shared/Field";
import { Form } from "../shared/Form";
import { type Action, useAction } from "../shared/hooks";
import { common } from "../shared/messages";
import { ask, toastError } from "../shared/overlays";
import { Notice } from "../shared/Status";
import { type Account, change, writable } from "./api";
import { bookOf, type Card, type Draft, type Entry, nameOf, part, patchOf, withPart } from "./card";
import { Birthday, Entries, first, type Model, Text } from "./fields";
import { t } from "./messages";
import { Photo, uploadPhoto } from "./Photo";
import { openCard, place } from "./place";
import { BookChoice } from "./questions";

export interface Editing {
  account: Account;
  draft: Draft;
  /** Undefined for a new contact. */
  id?: string;
  /** The group that a new contact joins. */
  group?: Card;
}

async function save({ account, draft, id, group }: Editing, edited: Draft): Promise<void> {
  if (!nameOf(edited).trim()) throw new Error(t.needsName);
  if (id) {
    await change("ContactCard", account, { update: { [id]: patchOf(draft, edited) } });
    return;
  }
  const { created } = await change("ContactCard", account, {
    create: { card: patchOf({ addressBookIds: {} }, edited) },
  });
  const card = created?.card as Card;
  if (group)
    await change("ContactCard", account, { update: { [group.id]: { [pointer("members", card.uid)]: true } } }).catch(
      toastError,
    );
  openCard(card.id, place().account === account.id ? place() : {});
}

function PhotoField({ model, accountId, action }: { model: Model; accountId: string; action: Action }): JSX.Element {
  const picker = useRef<HTMLInputElement>(null);
  const { entry, onChange } = first(model, "media", "photo");
  return (
    <div class="contact-head row">
      <Photo card={model.draft} accountId={accountId} />
      <Button aria-disabled={action.isBusy} onClick={() => picker.current?.click()}>
        {t.choosePhoto}
      </Button>
      {(entry.blobId || entry.uri) && (
        <Button variant="quiet" onClick={() => onChange({ kind: "photo" })}>
          {t.removePhoto}
        </Button>
      )}
      <input
        ref={picker}
        type="file"
        accept="image/*"
        hidden
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          if (file) void action.run(() => uploadPhoto(file).then(onChange));
          currentTarget.value = "";
        }}
      />
      {action.error && <Notice tone="danger">{action.error}</Notice>}
    </div>
  );
}

function Names({ model, onName }: { model: Model; onName: (name: Entry) => void }): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  // After the dialog has focused its first control.
  useLayoutEffect(() => queueMicrotask(() => box.current?.querySelector("input")?.focus()), []);
  const { name } = model.draft;
  const split = name?.components?.length ? name : withPart(name, ["given"], name?.full ?? "");
  const [rare] = useState((["title", "given2", "credential"] as const).filter((kind) => part(name, kind)));
  const company = first(model, "organizations");
  const [unit, ...units] = company.entry.units ?? [];
  const named = (map: "organizations" | "titles" | "nicknames"): JSX.Element => {
    const { entry, onChange } = first(model, map);
    return <Text label={t[map]} value={entry.name} onInput={(text) => onChange({ ...entry, name: text })} />;
  };
  return (
    <div ref={box} class="contact-grid">
      {(["given", "surname", ...rare] as const).map((kind) => (
        <Text
          key={kind}
          label={t.names[kind]}
          value={part(split, kind)}
          onInput={(text) => onName(withPart(split, [kind], text))}
        />
      ))}
      {named("nicknames")}
      {named("organizations")}
      <Text
        label={t.department}
        value={unit?.name}
        onInput={(text) =>
          company.onChange({ ...company.entry, units: text || units.length ? [{ name: text }, ...units] : undefined })
        }
      />
      {named("titles")}
    </div>
  );
}

export function Editor({ onClose, ...editing }: Editing & { onClose: () => void }): JSX.Element {
  const [draft, setDraft] = useState<Draft>({
    emails: { email1: {} },
    phones: { tel1: { features: { mobile: true } } },
    ...editing.draft,
  });
  const photo = useAction();
  const model: Model = {
    draft,
    put: (map, id, entry) =>
      setDraft((old) => {
        const { [id]: _, ...others } = old[map] ?? {};
        return { ...old, [map]: entry ? { ...old[map], [id]: entry } : others };
      }),
  };
  const note = first(model, "notes");
  const books = writable(editing.account).sort(
    (a, b) => Number(b.id === bookOf(draft)) - Number(a.id === bookOf(draft)),
  );

  function dismiss(): void {
    if (!Object.keys(patchOf(editing.draft, draft)).length) onClose();
    else ask({ title: t.discardQuestion, submit: t.discard, isDestructive: true, onSubmit: async () => onClose() });
  }

  async function submit(value: (name: string) => string): Promise<void> {
    if (photo.isBusy) throw new Error(t.photoPending);
    await save(editing, { ...draft, addressBookIds: { [value("book")]: true } });
    onClose();
  }

  return (
    <Dialog title={editing.id ? t.edit : t.newContact} onClose={dismiss} isWide>
      <Form submit={common.save} onCancel={onClose} onSubmit={submit}>
        <div class="contact-editor stack">
          <PhotoField model={model} accountId={editing.account.id} action={photo} />
          <Names model={model} onName={(name) => setDraft((old) => ({ ...old, name }))} />
          {(["emails", "phones", "addresses", "links"] as const).map((map) => (
            <Entries key={map} map={map} {...model} />
          ))}
          <Birthday {...first(model, "anniversaries", "birth")} />
          <Field label={t.notes}>
            {(own) => (
              <textarea
                {...own}
                rows={3}
                value={note.entry.note ?? ""}
                onInput={({ currentTarget }) => note.onChange({ ...note.entry, note: currentTarget.value })}
              />
            )}
          </Field>
          <BookChoice books={books} />
        </div>
      </Form>
    </Dialog>
  );
}
