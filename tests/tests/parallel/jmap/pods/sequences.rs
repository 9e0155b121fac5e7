//! Late and repeated requests with `Postino-Sequence`, and withdrawn submissions.

use anyhow::{Context, Result};
use futures::future::try_join_all;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};

use crate::jmap::account::Account;
use crate::jmap::client::{Jmap, basic, text};

/// The result or error of one method, in a request with this header.
pub(super) async fn at(
    jmap: &Jmap,
    sequence: &str,
    method: &str,
    arguments: &Value,
) -> Result<Value> {
    let (header, calls) = (
        [("Postino-Sequence", sequence)],
        json!([[method, arguments, "0"]]),
    );
    Ok(jmap.request_with(&header, calls).await?[0][1].take())
}

/// Alice at two access processes.
struct Pods<'a> {
    one: &'a Jmap,
    other: &'a Jmap,
    drafts: String,
    sent: String,
    identity: Value,
}

/// Afterwards, the client `late` has used the number 6.
pub(super) async fn check(cluster: &Cluster, alice: &Account, other: &Jmap) -> Result<()> {
    let pods = Pods {
        one: &alice.jmap,
        other,
        drafts: alice.mailbox_id("Drafts").await?,
        sent: alice.mailbox_id("Sent").await?,
        identity: other.call("Identity/get", json!({})).await?["list"][0]["id"].take(),
    };
    let share = ["share", "add", ALICE, BOB, "--rights", "write"];
    cluster.command(&share).await?.success()?;
    let bob = Jmap::connect(other.server, basic(BOB, PASSWORD)).await?;
    let delegate = Jmap {
        account: other.account.clone(),
        ..bob.clone()
    };
    let is_shared = async || delegate.call("Mailbox/get", json!({})).await.ok();
    until("Bob sees the share", seconds(30), is_shared).await?;

    pods.late_changes(pods.one, other).await?;
    // The same client id and numbers are Bob's own.
    pods.late_changes(&delegate, &delegate).await?;
    pods.other_late_methods().await?;
    pods.repeated_creations(&bob).await?;
    pods.withdrawals().await?;
    pods.withdrawals_during_the_request().await
}

impl Pods<'_> {
    fn new_draft(&self) -> Value {
        let from = json!([{"email": ALICE}]);
        json!({"create": {"k": {"mailboxIds": {&self.drafts: true}, "from": from}}})
    }

    async fn draft(&self) -> Result<String> {
        text(&self.one.call("Email/set", self.new_draft()).await?["created"]["k"]["id"])
    }

    async fn is_draft(&self, email: &str) -> Result<bool> {
        let found = self
            .other
            .call("Email/get", json!({"ids": [email]}))
            .await?;
        Ok(found["list"][0]["mailboxIds"] == json!({&self.drafts: true}))
    }

    fn submission(&self, email: &str, delay: &str) -> Value {
        let from = json!({"email": ALICE, "parameters": (!delay.is_empty()).then(|| json!({"HOLDFOR": delay}))});
        let envelope = json!({"mailFrom": from, "rcptTo": [{"email": BOB}]});
        json!({"identityId": self.identity, "emailId": email, "envelope": envelope})
    }

    /// The id of the submission, or the type of its error. `key` is the client id and the creation id.
    async fn send(&self, key: &str, submission: &Value) -> Result<String> {
        let filed = json!({format!("#{key}"): {"mailboxIds": {&self.sent: true}}});
        let set = json!({"create": {key: submission}, "onSuccessUpdateEmail": filed});
        let set = at(self.one, &format!("{key} 1"), "EmailSubmission/set", &set).await?;
        text(&set["created"][key]["id"])
            .or_else(|_| text(&set["notCreated"][key]["type"]))
            .context(set)
    }

    /// Undo Send, at the other process.
    async fn undo(&self, key: &str, submission: &Value) -> Result<String> {
        let arguments = json!({"creationId": key, "submission": submission});
        let answer = self
            .other
            .call("EmailSubmission/withdraw", arguments)
            .await?;
        let back = moved(&text(&submission["emailId"])?, &self.drafts);
        self.other.call("Email/set", back).await?;
        text(&answer["undoStatus"])
    }

    async fn late_changes(&self, one: &Jmap, other: &Jmap) -> Result<()> {
        let email = self.draft().await?;
        let (change, undo) = (moved(&email, &self.sent), moved(&email, &self.drafts));
        // None of these changes anything.
        for (later, arguments, late) in [
            ("late 2", undo, "late 1"),
            ("late 4", json!({}), "late 3"),
            ("late 6", json!({"ifInState": "x"}), "late 5"),
        ] {
            assert_ne!(
                at(other, later, "Email/set", &arguments).await?["type"],
                "superseded"
            );
            assert_eq!(
                at(one, late, "Email/set", &change).await?["type"],
                "superseded"
            );
            assert!(self.is_draft(&email).await?);
        }
        at(one, "another 1", "Email/set", &change).await?;
        assert!(!self.is_draft(&email).await?);
        Ok(())
    }

    async fn other_late_methods(&self) -> Result<()> {
        let submission = self.submission(&self.draft().await?, "");
        for (method, arguments, read) in [
            ("Email/set", self.new_draft(), "Mailbox/get"),
            (
                "Mailbox/set",
                json!({"create": {"k": {"name": "Late"}}}),
                "Mailbox/get",
            ),
            ("Agenda/create", json!({"name": "Late"}), "Agenda/list"),
            (
                "EmailSubmission/set",
                json!({"create": {"k": submission}}),
                "EmailSubmission/get",
            ),
        ] {
            let before = self.one.call(read, json!({})).await?;
            let late = at(self.one, "late 5", method, &arguments).await?;
            assert_eq!(late["type"], "superseded", "{method}");
            let after = at(self.one, "late 5", read, &json!({})).await?;
            assert_eq!(after["list"], before["list"], "{method}");
        }
        let malformed = at(self.one, "late", "Email/set", &json!({})).await;
        assert!(malformed.is_err_and(|it| it.to_string().starts_with("400")));
        Ok(())
    }

    /// Makes a request at both processes at once, and then again. Returns the id that all have created.
    async fn once(&self, number: u32, method: &str, arguments: Value) -> Result<String> {
        let header = format!("repeat {number}");
        let request = |jmap| at(jmap, &header, method, &arguments);
        let mut results = try_join_all([self.one, self.other].map(request)).await?;
        results.push(request(self.other).await?);
        let id = |it: &Value| it.get("id").unwrap_or(&it["created"]["k"]["id"]).clone();
        let first = id(&results[0]);
        assert!(
            first.is_string() && results.iter().all(|it| id(it) == first),
            "{method}: {results:?}"
        );
        text(&first)
    }

    async fn repeated_creations(&self, bob: &Jmap) -> Result<()> {
        let new = |object: Value| json!({"create": {"k": object}});
        let email = self.once(1, "Email/set", self.new_draft()).await?;
        assert_ne!(self.once(2, "Email/set", self.new_draft()).await?, email);
        let blob = self
            .one
            .upload("message/rfc822", b"Subject: x\r\n\r\nx\r\n")
            .await?;
        let import =
            json!({"k": {"blobId": blob, "mailboxIds": {&self.drafts: true, &self.sent: true}}});
        self.once(3, "Email/import", json!({"emails": import}))
            .await?;
        self.once(4, "Identity/set", new(json!({"email": ALICE})))
            .await?;
        let book = self
            .once(5, "AddressBook/set", new(json!({"name": "Club"})))
            .await?;
        let card = json!({"addressBookIds": {book: true}, "name": {"full": "Kim"}});
        self.once(6, "ContactCard/set", new(card)).await?;
        let calendar = self
            .once(7, "Agenda/create", json!({"name": "Club"}))
            .await?;
        let event = json!({
            "calendarId": calendar, "title": "Match", "timeZone": "UTC",
            "start": "2031-03-03T09:00:00", "end": "2031-03-03T10:00:00",
        });
        self.once(8, "AgendaEvent/create", json!({"event": event}))
            .await?;

        let mailbox = text(&bob.call("Mailbox/get", json!({})).await?["list"][0]["id"])?;
        let mut copy = new(json!({"id": email, "mailboxIds": {mailbox: true}}));
        copy["fromAccountId"] = json!(self.one.account);
        let copied = async || at(bob, "copy 1", "Email/copy", &copy).await;
        let first = text(&copied().await?["created"]["k"]["id"])?;
        assert_eq!(copied().await?["created"]["k"]["id"], first);
        bob.call("Email/set", json!({"destroy": [first]})).await?;
        assert_eq!(copied().await?["notCreated"]["k"]["type"], "notFound");
        Ok(())
    }

    async fn withdrawals(&self) -> Result<()> {
        let email = self.draft().await?;
        let held = self.submission(&email, "3600");
        assert_eq!(self.undo("overtaken", &held).await?, "canceled");
        assert_eq!(self.send("overtaken", &held).await?, "withdrawn");

        let id = self.send("canceled", &held).await?;
        assert!(!self.is_draft(&email).await?);
        let cancel = json!({"update": {id: {"undoStatus": "canceled"}}});
        self.other.call("EmailSubmission/set", cancel).await?;
        assert_eq!(self.send("canceled", &held).await?, "withdrawn");

        assert!(self.send("held", &held).await?.starts_with('Q'));
        for _ in 0..2 {
            assert_eq!(self.undo("held", &held).await?, "canceled");
            assert_eq!(self.send("held", &held).await?, "withdrawn");
        }

        let at_once = self.submission(&email, "");
        let id = self.send("left", &at_once).await?;
        assert_eq!(self.undo("left", &at_once).await?, "final");
        assert_eq!(self.undo("no-receipt", &at_once).await?, "final");
        assert_eq!(self.send("left", &at_once).await?, id);
        assert!(
            self.is_draft(&email).await?,
            "a repetition has moved the email again"
        );
        Ok(())
    }

    async fn withdrawals_during_the_request(&self) -> Result<()> {
        let email = self.draft().await?;
        let held = self.submission(&email, "3600");
        for commits in 0..6 {
            let key = format!("race{commits}");
            // Each round lets the submission get about one commit further.
            let undo = async {
                for _ in 0..commits {
                    at(self.other, "pause 1", "Email/set", &json!({})).await?;
                }
                self.undo(&key, &held).await
            };
            let (sent, undone) = tokio::try_join!(self.send(&key, &held), undo)?;
            assert_eq!(undone, "canceled");
            assert!(self.is_draft(&email).await?, "{key}: {sent}");
        }
        let all = self.one.call("EmailSubmission/get", json!({})).await?;
        assert!(
            list(&all, "list")
                .iter()
                .all(|it| it["undoStatus"] != "pending"),
            "{all}"
        );
        Ok(())
    }
}

fn moved(email: &str, mailbox: &str) -> Value {
    json!({"update": {email: {"mailboxIds": {mailbox: true}}}})
}
