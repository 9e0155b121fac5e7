//! Compares the answers of the reading methods and routes with the model.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use postino_tests::jmap::{Jmap, text};
use postino_tests::status::list;
use postino_tests::{ALICE, BOB};
use serde_json::{Value, json};

use super::{Names, Site};

/// Objects by id.
type Objects = BTreeMap<String, Value>;

/// What Bob saw after the previous step.
#[derive(Default)]
pub(super) struct Seen {
    /// Null if he could not reach the account.
    state: Value,
    rights: Vec<String>,
    emails: Objects,
    /// How often his emails changed while others were hidden.
    pub(super) partial_changes: usize,
}

fn names(array: &Value) -> Names {
    array
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|it| text(it).ok())
        .collect()
}

fn by(key: &str, response: &Value) -> Result<Objects> {
    list(response, "list")
        .iter()
        .map(|it| Ok((text(&it[key])?, it.clone())))
        .collect()
}

fn ids(objects: &Objects, test: impl Fn(&Value) -> bool) -> Names {
    objects
        .iter()
        .filter(|it| test(it.1))
        .map(|it| it.0.clone())
        .collect()
}

/// The emails that the model shows a user, which must be those of Email/get.
async fn emails(site: &Site, user: &str, jmap: &Jmap) -> Result<Objects> {
    let mut expected = Objects::new();
    for (id, copies) in &site.emails {
        let shown = || {
            copies
                .iter()
                .filter(|it| site.model.may(user, ALICE, it.0, "lr"))
        };
        let mailboxes: Value = shown().map(|it| (&site.mailboxes[it.0], true)).collect();
        let keywords: Value = shown().flat_map(|it| it.1).map(|it| (it, true)).collect();
        let email =
            json!({"id": id, "mailboxIds": mailboxes, "keywords": keywords, "subject": "budget"});
        expected.extend(shown().next().map(|_| (id.clone(), email)));
    }
    let properties = ["mailboxIds", "keywords", "subject"];
    let get = json!({"ids": Vec::from_iter(site.emails.keys()), "properties": properties});
    let found = by("id", &jmap.call("Email/get", get).await?)?;
    ensure!(found == expected, "{user}: {found:?}, not {expected:?}");
    Ok(expected)
}

impl Seen {
    pub(super) async fn check(&mut self, site: &Site, bob: &Jmap) -> Result<()> {
        let all = emails(site, ALICE, &site.alice).await?;
        let is_listed = !site.model.with_rights(BOB, ALICE, "l").is_empty();
        let session = bob.get("/jmap/session").await?.json();
        ensure!(session["accounts"][&bob.account].is_object() == is_listed);
        if !is_listed {
            for method in ["Mailbox/get", "Email/query", "Thread/get", "Quota/get"] {
                ensure!(bob.error(method, json!({})).await? == "accountNotFound");
            }
            self.state = Value::Null;
            return blobs(site, bob, &Objects::new()).await;
        }
        let shown = emails(site, BOB, bob).await?;
        let state = mailboxes(site, bob, &shown).await?;
        searches(site, bob, &shown).await?;
        blobs(site, bob, &shown).await?;
        let rights = site
            .mailboxes
            .keys()
            .map(|it| site.model.rights(BOB, ALICE, it));
        let rights: Vec<String> = rights.collect();
        if !self.state.is_null() {
            let calls = json!([["Email/changes", {"sinceState": self.state}, "0"]]);
            let changes = bob.request(calls).await?[0][1].take();
            if rights == self.rights || changes["type"] != "cannotCalculateChanges" {
                ensure!(changes["newState"] == state, "{changes}");
                self.changes(site, bob, &shown, &changes).await?;
                self.partial_changes += usize::from(shown != self.emails && shown != all);
            }
        }
        (self.state, self.rights, self.emails) = (state, rights, shown);
        Ok(())
    }

    /// The changes must cover every difference, and name nothing that was hidden before and is now.
    async fn changes(
        &self,
        site: &Site,
        bob: &Jmap,
        shown: &Objects,
        changes: &Value,
    ) -> Result<()> {
        let (old, new) = (ids(&self.emails, |_| true), ids(shown, |_| true));
        let [created, updated, destroyed] =
            ["created", "updated", "destroyed"].map(|it| names(&changes[it]));
        let (named, differing) = (
            &created | &updated,
            ids(shown, |it| self.emails.values().all(|old| old != it)),
        );
        ensure!(
            destroyed == &old - &new && created.is_superset(&(&new - &old)),
            "{changes}"
        );
        ensure!(
            named.is_superset(&differing) && named.is_subset(&new),
            "{changes}"
        );
        let query = bob
            .call("Email/queryChanges", json!({"sinceQueryState": self.state}))
            .await?;
        let added: Names = list(&query, "added")
            .iter()
            .filter_map(|it| text(&it["id"]).ok())
            .collect();
        let removed = names(&query["removed"]);
        ensure!(
            removed.is_subset(&(&old | &new)) && &(&old - &removed) | &added == new,
            "{query}"
        );
        let since = json!({"sinceState": self.state});
        let threads = bob.call("Thread/changes", since.clone()).await?;
        let is_quiet = ["created", "updated", "destroyed"]
            .iter()
            .all(|it| threads[it] == json!([]));
        ensure!(
            is_quiet == (created.is_empty() && destroyed.is_empty()),
            "{threads}"
        );
        let mailboxes = bob.call("Mailbox/changes", since).await?.to_string();
        for (name, id) in &site.mailboxes {
            ensure!(
                site.may(name, "l") || !mailboxes.contains(id),
                "{mailboxes}"
            );
        }
        Ok(())
    }
}

/// Returns the state.
async fn mailboxes(site: &Site, bob: &Jmap, shown: &Objects) -> Result<Value> {
    let mut response = bob.call("Mailbox/get", json!({})).await?;
    let found = by("id", &response)?;
    let shares = by(
        "id",
        &bob.call("Mailbox/get", json!({"properties": ["shareWith"]}))
            .await?,
    )?;
    ensure!(names(&bob.call("Mailbox/query", json!({})).await?["ids"]) == ids(&found, |_| true));
    let unread = ids(shown, |it| it["keywords"]["$seen"].is_null());
    for (name, id) in &site.mailboxes {
        ensure!(found.contains_key(id) == site.may(name, "l"), "{name}");
        let inside = ids(shown, |it| it["mailboxIds"][id] == true);
        let query = bob
            .call(
                "Email/query",
                json!({"filter": {"inMailbox": id}, "calculateTotal": true}),
            )
            .await?;
        ensure!(
            names(&query["ids"]) == inside && query["total"] == inside.len(),
            "{query}"
        );
        let Some(mailbox) = found.get(id) else {
            continue;
        };
        let parent = name.split_once('/').filter(|it| site.may(it.0, "l"));
        for (pointer, expected) in [
            ("/name", json!(name.rsplit('/').next())),
            ("/parentId", json!(parent.map(|it| &site.mailboxes[it.0]))),
            ("/totalEmails", json!(inside.len())),
            ("/unreadEmails", json!((&inside & &unread).len())),
            ("/totalThreads", json!(inside.len().min(1))),
            (
                "/unreadThreads",
                json!(inside.len().min(unread.len()).min(1)),
            ),
            ("/myRights/mayReadItems", json!(site.may(name, "r"))),
            ("/myRights/mayAddItems", json!(site.may(name, "i"))),
            ("/myRights/mayRemoveItems", json!(site.may(name, "te"))),
            ("/myRights/mayShare", json!(site.may(name, "a"))),
        ] {
            ensure!(
                mailbox.pointer(pointer) == Some(&expected),
                "{pointer}: {mailbox}"
            );
        }
        ensure!(shares[id]["shareWith"].is_object() == site.may(name, "a"));
    }
    Ok(response["state"].take())
}

async fn searches(site: &Site, bob: &Jmap, shown: &Objects) -> Result<()> {
    let (all, flagged) = (
        ids(shown, |_| true),
        ids(shown, |it| it["keywords"]["k1"] == true),
    );
    let in_thread = ids(shown, |_| !flagged.is_empty());
    for (filter, expected) in [
        (json!({"text": "budget"}), &all),
        (json!({"hasKeyword": "k1"}), &flagged),
        (json!({"someInThreadHaveKeyword": "k1"}), &in_thread),
    ] {
        let found = bob.call("Email/query", json!({"filter": filter})).await?;
        ensure!(names(&found["ids"]) == *expected, "{filter}: {found}");
    }
    let snippets =
        json!({"filter": {"text": "budget"}, "emailIds": Vec::from_iter(site.emails.keys())});
    ensure!(
        by("emailId", &bob.call("SearchSnippet/get", snippets).await?)?
            .keys()
            .eq(&all)
    );
    let threads = bob.call("Thread/get", json!({})).await?;
    ensure!(names(&threads["list"][0]["emailIds"]) == all, "{threads}");
    Ok(())
}

async fn blobs(site: &Site, bob: &Jmap, shown: &Objects) -> Result<()> {
    for id in site.emails.keys() {
        let status = if shown.contains_key(id) { 200 } else { 404 };
        ensure!(
            bob.download(&id.replace('E', "B")).await?.status == status,
            "{id}"
        );
        let view = format!("/jmap/view/{id}?account={}", bob.account);
        ensure!(bob.get(&view).await?.status == status, "{view}");
    }
    let blobs: Vec<_> = site.emails.keys().map(|id| id.replace('E', "B")).collect();
    let answer = bob
        .request(json!([["Email/parse", {"blobIds": blobs}, "0"]]))
        .await?;
    let parsed = answer[0][1]["parsed"].as_object().into_iter().flatten();
    ensure!(parsed.map(|it| it.0.replace('B', "E")).collect::<Names>() == ids(shown, |_| true));
    Ok(())
}
