// The dialogs and fields that address books, groups and files share.
import type { JSX } from "preact";
import { Field } from "../shared/Field";
import { common } from "../shared/messages";
import { ask } from "../shared/overlays";
import { navigate } from "../shared/router";
import { type Book, bookName } from "./api";
import { t } from "./messages";
import { listHref } from "./place";

export function askName(title: string, old: string, save: (name: string) => Promise<unknown>): void {
  ask({
    title,
    submit: common.save,
    body: (
      <Field label={t.name}>
        {(own) => <input {...own} name="name" required pattern=".*\S.*" autocomplete="off" defaultValue={old} />}
      </Field>
    ),
    onSubmit: (value) => save(value("name").trim()),
  });
}

/** Confirms the deletion of the list that is shown, and leaves it. */
export function askToDelete(name: string, consequence: string, remove: () => Promise<unknown>): void {
  const onSubmit = (): Promise<void> => remove().then(() => navigate(listHref({})));
  ask({ title: t.deleteNamed(name), submit: t.delete, isDestructive: true, body: <p>{consequence}</p>, onSubmit });
}

/** The form's value `book`. The first book is chosen. */
export function BookChoice({ books }: { books: Book[] }): JSX.Element {
  if (books.length === 1) return <input type="hidden" name="book" value={books[0]?.id} />;
  return (
    <Field label={t.book}>
      {(own) => (
        <select {...own} name="book">
          {books.map((book) => (
            <option key={book.id} value={book.id}>
              {bookName(book)}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}
