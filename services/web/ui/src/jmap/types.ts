// The objects of RFC 8620 and 8621, as far as web mail uses them.

export type IdSet = Record<string, true>;

export interface Address {
  name: string | null;
  email: string;
}

/** RFC 8621 section 2, and `mayShare` of JMAP sharing. */
export type Right =
  | "mayReadItems"
  | "mayAddItems"
  | "mayRemoveItems"
  | "maySetSeen"
  | "maySetKeywords"
  | "mayCreateChild"
  | "mayRename"
  | "mayDelete"
  | "maySubmit"
  | "mayShare";
export type Rights = Partial<Record<Right, boolean>>;

export interface Mailbox {
  id: string;
  name: string;
  parentId: string | null;
  role: string | null;
  sortOrder: number;
  totalEmails: number;
  unreadEmails: number;
  totalThreads: number;
  unreadThreads: number;
  myRights: Rights;
}

export interface Thread {
  id: string;
  emailIds: string[];
  /** Only in a sample: the number of omitted emails, by the id of the email that represents them. */
  omitted?: Record<string, number>;
}

export interface BodyPart {
  partId: string | null;
  blobId: string | null;
  size: number;
  name: string | null;
  type: string;
  disposition: string | null;
  cid: string | null;
  location?: string | null;
  "header:Content-Type"?: string | null;
}

/** A response has only the properties that were asked for: use Pick. */
export interface Email {
  id: string;
  blobId: string;
  threadId: string;
  mailboxIds: IdSet;
  keywords: IdSet;
  size: number;
  receivedAt: string;
  sentAt: string | null;
  messageId: string[] | null;
  inReplyTo: string[] | null;
  references: string[] | null;
  from: Address[] | null;
  to: Address[] | null;
  cc: Address[] | null;
  bcc: Address[] | null;
  replyTo: Address[] | null;
  subject: string | null;
  preview: string;
  hasAttachment: boolean;
  textBody: BodyPart[];
  htmlBody: BodyPart[];
  attachments: BodyPart[];
  bodyValues: Record<string, { value: string; isTruncated: boolean }>;
}

export interface Identity {
  id: string;
  name: string;
  email: string;
  replyTo: Address[] | null;
  bcc: Address[] | null;
  textSignature: string;
  htmlSignature: string;
  mayDelete: boolean;
}

export interface GetResponse<T> {
  state: string;
  list: T[];
  notFound: string[];
}

export interface QueryResponse {
  queryState: string;
  position: number;
  ids: string[];
  total?: number;
}

export interface ChangesResponse {
  newState: string;
  hasMoreChanges: boolean;
  created: string[];
  updated: string[];
  destroyed: string[];
}

/** The error of a method, or of one object in a `/set`. */
export interface Failure {
  type: string;
  description?: string;
  [detail: string]: unknown;
}

export interface SetResponse<T = { id: string }> {
  newState: string;
  created: Record<string, T> | null;
  updated: Record<string, Partial<T> | null> | null;
  destroyed: string[] | null;
  notCreated: Record<string, Failure> | null;
  notUpdated: Record<string, Failure> | null;
  notDestroyed: Record<string, Failure> | null;
}
