//! What a session advertises.

use postino_client::credential::sasl::{OAUTHBEARER, SCRAM};

use super::session::{Session, Stage};

/// Advertised before login too: some clients ask only once.
pub(super) const EXTENSIONS: &[&str] = &[
    "IMAP4rev1",
    "IMAP4rev2",
    "LITERAL+",
    "SASL-IR",
    "ID",
    "ENABLE",
    "IDLE",
    "NAMESPACE",
    "ACL",
    "RIGHTS=texk",
    "UIDPLUS",
    "MULTIAPPEND",
    "CATENATE",
    "REPLACE",
    "BINARY",
    "PREVIEW",
    "MOVE",
    "UNSELECT",
    "CHILDREN",
    "SPECIAL-USE",
    "CREATE-SPECIAL-USE",
    "LIST-EXTENDED",
    "LIST-STATUS",
    "STATUS=SIZE",
    "UTF8=ACCEPT",
    "COMPRESS=DEFLATE",
    "NOTIFY",
    "METADATA",
    "OBJECTID",
    "SAVEDATE",
    "QUOTA",
    "QUOTA=RES-STORAGE",
    "QUOTA=RES-MESSAGE",
    "CONDSTORE",
    "QRESYNC",
    "ESEARCH",
    "SEARCHRES",
    "SORT",
    "SORT=DISPLAY",
    "ESORT",
    "THREAD=REFERENCES",
    "THREAD=REFS",
    "THREAD=ORDEREDSUBJECT",
    "WITHIN",
    "PARTIAL",
];

impl Session {
    /// The capabilities in the session's present state.
    pub(super) fn capabilities(&self) -> Vec<&'static str> {
        let mut names = EXTENSIONS.to_vec();
        names.push(self.server.append_limit);
        if matches!(self.stage, Stage::NotAuthenticated) {
            if self.link.tls().is_none() && self.server.tls.is_some() {
                names.push("STARTTLS");
            }
            if !self.may_log_in() {
                names.push("LOGINDISABLED");
            } else {
                names.extend(["AUTH=PLAIN", "AUTH=LOGIN"]);
                let mechanisms = self.server.logins.mechanisms();
                if mechanisms.contains(&SCRAM) {
                    names.push("AUTH=SCRAM-SHA-256");
                }
                if mechanisms.contains(&OAUTHBEARER) {
                    names.extend(["AUTH=OAUTHBEARER", "AUTH=XOAUTH2"]);
                }
            }
        }
        names
    }
}
