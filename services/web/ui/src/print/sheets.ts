// Loads what a printout needs: every message of the conversation, also the collapsed ones.
import { callNow, requestTextNow } from "../jmap/blocking";
import { call, session } from "../jmap/client";
import type { GetResponse, Thread } from "../jmap/types";
import { CONTENT_ARGUMENTS, type Content, plainText } from "../mail/content";
import { chunks, SUMMARY, type Summary, shownIn } from "../mail/emails";
import { viewUrl } from "../mail/HtmlBody";
import { currentMailbox } from "../mail/view";
import { requestText } from "../shared/http";

/** A message to print. */
export interface Sheet {
  email: Summary;
  content: Content;
  /** The sanitised document, unless the message is plain text. */
  html?: string;
}

type Found = GetResponse<Content & { id: string }>;
const PER_REQUEST = 50;

const argumentsFor = (emails: Summary[]): object => ({ ...CONTENT_ARGUMENTS, ids: emails.map(({ id }) => id) });
const isHtml = ({ content }: Sheet): boolean => plainText(content) === undefined;

function paired(emails: Summary[], { list }: Found): Sheet[] {
  return emails.flatMap((email) => list.filter(({ id }) => id === email.id).map((content) => ({ email, content })));
}

export async function loadSheets(emails: Summary[]): Promise<Sheet[]> {
  const sheets: Sheet[] = [];
  for (const some of chunks(emails, PER_REQUEST)) {
    const found = paired(some, await call<Found>("Email/get", argumentsFor(some)));
    const load = async (sheet: Sheet): Promise<Sheet> =>
      isHtml(sheet) ? { ...sheet, html: await requestText("GET", viewUrl(sheet.email.id)) } : sheet;
    sheets.push(...(await Promise.all(found.map(load))));
  }
  return sheets;
}

/** All emails of a conversation of which only a sample is loaded, for the browser's own print command. */
export function loadThreadNow(threadId: string): Summary[] {
  const [thread] = callNow<GetResponse<Thread>>("Thread/get", { ids: [threadId] }).list;
  const emails = chunks(thread?.emailIds ?? [], session().maxObjectsInGet).flatMap(
    (ids) => callNow<GetResponse<Summary>>("Email/get", { ids, properties: SUMMARY }).list,
  );
  return shownIn(currentMailbox.value, emails);
}

/** `loadSheets` for the browser's own print command, which does not wait. */
export function loadSheetsNow(emails: Summary[]): Sheet[] {
  return chunks(emails, PER_REQUEST)
    .flatMap((some) => paired(some, callNow<Found>("Email/get", argumentsFor(some))))
    .map((sheet) => (isHtml(sheet) ? { ...sheet, html: requestTextNow("GET", viewUrl(sheet.email.id)) } : sheet));
}
