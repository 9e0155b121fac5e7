// The English texts, by the name that they give to `messages`. A catalogue exports a translation under each name.

/** The console has these too. */
export interface SharedTexts {
  common: typeof import("../shared/messages").common;
  signOn: typeof import("../shared/SignOn").own;
  signOnFailures: typeof import("../shared/SignOn").failures;
}

export interface Texts extends SharedTexts {
  areas: typeof import("../mail/areas").t;
  calendar: typeof import("../calendar/messages").t;
  calendars: typeof import("../calendar/manage/messages").t;
  compose: typeof import("../compose/messages").t;
  contacts: typeof import("../contacts/messages").t;
  defaultReminder: typeof import("../calendar/DefaultReminder").t;
  delivery: typeof import("../sent/messages").t;
  eventEditor: typeof import("../calendar/editor/messages").t;
  eventSearch: typeof import("../calendar/Search").t;
  filters: typeof import("../settings/filters/messages").t;
  folders: typeof import("../mail/mailboxes").names;
  junk: typeof import("../junk/messages").t;
  labels: typeof import("../labels/messages").t;
  mail: typeof import("../mail/messages").t;
  notifications: typeof import("../notifications/Notifications").t;
  offline: typeof import("../offline/OwnDevice").t;
  push: typeof import("../notifications/messages").t;
  recovery: typeof import("../recovery/messages").t;
  security: typeof import("../settings/security/messages").t;
  settings: typeof import("../settings/messages").t;
  shareDialog: typeof import("../sharing/ShareDialog").t;
  sharing: typeof import("../sharing/messages").t;
  snooze: typeof import("../snooze/messages").t;
  unsubscribe: typeof import("../mail/Unsubscribe").t;
  viewer: typeof import("../viewer/messages").t;
}
