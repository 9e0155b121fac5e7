// What the user does and sees. This runs in Thunderbird's main window.

const { MailServices, cal } = window;
const problems = [];
const composers = [];

// Each window other than a composer is a dialog. It is recorded and closed.
Services.obs.addObserver((opened) => {
  const inspect = () => {
    if (opened.location.href.endsWith("/messengercompose.xhtml")) {
      composers.push(opened);
    } else {
      problems.push(`dialog: ${opened.document.getElementById("infoBody")?.textContent ?? opened.location.href}`);
      opened.close();
    }
  };
  opened.addEventListener("load", () => opened.setTimeout(inspect), { once: true });
}, "domwindowopened");

// IMAP's errors are desktop notifications.
MailServices.mailSession.addUserFeedbackListener({
  onAlert(text) {
    problems.push(`notification: ${text}`);
    return true;
  },
  onCertError: () => problems.push("notification: a certificate error"),
});

async function until(what, probe) {
  const deadline = Date.now() + 90_000;
  while (Date.now() < deadline) {
    const found = await probe();
    if (found) return found;
    await new Promise((resolve) => window.setTimeout(resolve, 100));
  }
  throw new Error(`timeout: ${what}`);
}

/** Calls `start` with a listener for a URL or a copy, and waits for the end. */
async function completion(what, start) {
  let status;
  const ignore = () => {};
  start({
    OnStartRunningUrl: ignore,
    OnStopRunningUrl: (_, result) => (status = result),
    onStartCopy: ignore,
    onProgress: ignore,
    setMessageKey: ignore,
    getMessageId: ignore,
    onStopCopy: (result) => (status = result),
  });
  await until(what, () => status !== undefined);
  if (status) throw new Error(`${what} ended with the status ${status.toString(16)}`);
}

/** Waits for a visible and enabled element. */
function control(root, selector) {
  const isUsable = (it) => it.checkVisibility() && !it.disabled;
  return until(selector, () => [...root.querySelectorAll(selector)].find(isUsable));
}

async function type(root, selector, text) {
  const input = await control(root, selector);
  input.value = text;
  input.dispatchEvent(new window.Event("input", { bubbles: true }));
}

const server = (protocol) => MailServices.accounts.allServers.find((it) => it.type === protocol);
const inbox = (protocol) => server(protocol).rootFolder.getFolderWithFlags(Ci.nsMsgFolderFlags.Inbox);
const pane = () => window.document.getElementById("tabmail").currentAbout3Pane;
const find = (folder, subject) => [...folder.messages].find((it) => it.mime2DecodedSubject.includes(subject));

/** Presses Get Messages, and selects a message in the IMAP inbox. */
async function open(subject) {
  const folder = inbox("imap");
  pane().displayFolder(folder);
  folder.getNewMessages(window.msgWindow, null);
  const message = await until(`"${subject}" arrives`, () => find(folder, subject));
  pane().selectMessage(message);
  await until(`"${subject}" is shown`, () => message.isRead);
}

const actions = {
  trust(certificate) {
    Cc["@mozilla.org/security/x509certdb;1"].getService(Ci.nsIX509CertDB).addCertFromBase64(certificate, "C,,");
  },

  /** Goes through the account hub. Only the IMAP account takes its calendars. Returns the URLs of all remote ones. */
  async setUp(protocol, address, password) {
    // In a new profile, it opens by itself.
    if (protocol !== "imap") await window.openAccountHub();
    const hub = await until("the account hub", () => window.document.querySelector("account-hub-container")?.shadowRoot);
    const click = async (selector) => (await control(hub, selector)).click();
    await type(hub, "#realName", address.split("@")[0]);
    await type(hub, "#email", address);
    await click("#forward");
    await click(`#${protocol}`);
    await click("#forward");
    await type(hub, "#passwordForm input[type=password]", password);
    await click("#forward");
    await control(hub, "#emailSyncAccountsSubview input[type=checkbox]");
    await click(protocol === "imap" ? "#forward" : "#back");
    await control(hub, "#emailAddedSuccessSubview");
    await click("#forward");
    return cal.manager.getCalendars().filter((it) => it.type === "caldav").map((it) => it.uri.spec);
  },

  async send(to, subject, file) {
    const create = (name, kind) => Cc[`@mozilla.org/messengercompose/${name};1`].createInstance(kind);
    const fields = Object.assign(create("composefields", Ci.nsIMsgCompFields), { to, subject, body: "Hello" });
    fields.addAttachment(Object.assign(create("attachment", Ci.nsIMsgAttachment), { url: file }));
    const parameters = create("composeparams", Ci.nsIMsgComposeParams);
    parameters.composeFields = fields;
    parameters.identity = MailServices.accounts.getFirstIdentityForServer(server("imap"));
    MailServices.compose.OpenComposeWindowWithParams(null, parameters);
    const composer = await until("the composer opens", () => composers.pop());
    await until("the editor", () => composer.composeEditorReady);
    (await control(composer.document, "#button-send")).click();
    await until("the composer closes", () => composer.closed);
  },

  async archive(subject) {
    await open(subject);
    (await control(pane().messageBrowser.contentDocument, "#hdrArchiveButton")).click();
    await until("the message leaves the inbox", () => !find(inbox("imap"), subject));
  },

  async acceptUnsynced(subject, uid) {
    const calendar = cal.manager.getCalendars().find((it) => it.type === "caldav");
    await open(subject);
    const button = await control(pane().messageBrowser.contentDocument, "#imipAcceptButton");
    if (await calendar.getItem(uid)) throw new Error("the calendar has synced already");
    button.doCommand();
    await until("the calendar has the meeting", () => calendar.getItem(uid));
  },

  /** Downloads by POP3 and deletes from the server. Returns the subjects in the local inbox. */
  async download() {
    const pop3 = server("pop3").QueryInterface(Ci.nsIPop3IncomingServer);
    pop3.leaveMessagesOnServer = false;
    await until("the last download ends", () => !pop3.serverBusy);
    await completion("the download", (listener) => inbox("pop3").getNewMessages(window.msgWindow, listener));
    return [...inbox("pop3").messages].map((it) => it.subject);
  },

  /** Puts messages into a local folder, and copies them from there to a new IMAP mailbox. */
  async upload(name, messages) {
    const local = MailServices.accounts.localFoldersServer.rootFolder.QueryInterface(Ci.nsIMsgLocalMailFolder);
    const source = local.createLocalSubfolder(name).QueryInterface(Ci.nsIMsgLocalMailFolder);
    const headers = source.addMessageBatch(messages);
    const root = server("imap").rootFolder;
    root.createSubfolder(name, window.msgWindow);
    const target = await until("the new mailbox", () => root.getChildNamed(name));
    pane().displayFolder(source);
    await completion("the copy", (listener) =>
      MailServices.copy.copyMessages(source, headers, target, false, listener, window.msgWindow, true),
    );
  },

  open,
};

// A dialog would interrupt a Marionette command that waits, so the caller polls.
let result;
window.user = {
  begin(name, parameters) {
    result = null;
    window.setTimeout(async () => {
      try {
        result = { value: await actions[name](...parameters) };
      } catch (error) {
        problems.push(String(error));
        result = {};
      }
    });
  },
  outcome: () => result && { ...result, problems: problems.splice(0) },
};
