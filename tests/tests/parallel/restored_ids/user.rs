//! One user's IMAP, POP3, JMAP and DAV clients.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use postino_tests::dav::{CALENDARSERVER, DAV, Dav, Site, card, document, event};
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, http, text};
use postino_tests::status::list;
use postino_tests::{ALICE, PASSWORD};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::Ids;

/// JMAP types whose ids the server assigns.
const OBJECTS: [&str; 7] = [
    "Email",
    "Thread",
    "Mailbox",
    "Identity",
    "SieveScript",
    "AddressBook",
    "ContactCard",
];

/// JMAP types with `/changes`, and the kinds of their states.
const HISTORIES: [(&str, &str); 6] = [
    ("Email", "Email state"),
    ("Thread", "Thread state"),
    ("Mailbox", "Mailbox state"),
    ("Identity", "Identity state"),
    ("AddressBook", "AddressBook state"),
    ("ContactCard", "ContactCard state"),
];

/// The same for types whose states only `ifInState` takes.
const GUARDS: [(&str, &str); 4] = [
    ("SieveScript", "SieveScript state"),
    ("VacationResponse", "VacationResponse state"),
    ("Preferences", "Preferences state"),
    ("SenderRule", "SenderRule state"),
];

pub(super) struct User {
    address: String,
    jmap: Jmap,
    dav: Dav,
    imap: Imap,
    pop3: SocketAddr,
}

impl User {
    pub(super) async fn login(site: &Site, address: &str) -> Result<Self> {
        Ok(Self {
            address: address.to_owned(),
            jmap: site.jmap(address).await?,
            dav: site.dav(address),
            imap: Imap::login(site.cluster.imap()?, address, PASSWORD).await?,
            pop3: site.cluster.address("access-1", "pop3")?,
        })
    }

    async fn set(&self, kind: &str, object: Value) -> Result<Value> {
        let create = json!({"create": {"new": object}});
        let set = self.jmap.call(&format!("{kind}/set"), create).await?;
        let created = set["created"].get("new").cloned();
        created.with_context(|| format!("{kind}: {set}"))
    }

    async fn get(&self, kind: &str) -> Result<Value> {
        self.jmap.call(&format!("{kind}/get"), json!({})).await
    }

    /// Creates one object of each kind with `name` in its content, and returns their ids and all states.
    /// Clusters at the same point of their history have the same `step`.
    pub(super) async fn create(&mut self, name: &str, step: &str) -> Result<Ids> {
        // The first read stores the default identities, which changes the states.
        self.get("Identity").await?;
        let mut ids = self.create_mail(name, step).await?;
        ids.extend(self.create_settings(name).await?);
        ids.extend(self.create_collections(name).await?);
        for (kind, state) in HISTORIES.into_iter().chain(GUARDS) {
            ids.insert(state, text(&self.get(kind).await?["state"])?);
        }
        let query = self.jmap.call("Email/query", json!({})).await?;
        ids.insert("query state", text(&query["queryState"])?);
        let pushed = self.pushed_states().await?;
        assert_eq!(pushed["Email"], ids["Email state"]);
        assert_eq!(pushed["Identity"], ids["Identity state"]);
        ids.insert("EmailDelivery", text(&pushed["EmailDelivery"])?);
        ids.insert("Agenda state", text(&pushed["Agenda"])?);
        Ok(ids)
    }

    async fn create_mail(&mut self, name: &str, step: &str) -> Result<Ids> {
        let folder = format!("Folder{step}");
        let mailbox = self.set("Mailbox", json!({"name": folder})).await?;
        let mut ids = Ids::from([("Mailbox", text(&mailbox["id"])?)]);
        let message = format!("Subject: {name}\r\n\r\n{name}\r\n");
        for (kind, mailbox) in [("UID in a folder", &*folder), ("UID", "INBOX")] {
            let appended = self.imap.append(mailbox, message.as_bytes()).await?.tagged;
            let code = appended.split(['[', ']']).nth(1);
            ids.insert(kind, code.context("no APPENDUID")?.to_owned());
        }
        ids.insert("UIDL", self.uidls().await?.pop().context("no UIDL")?);

        let inbox = self.imap.ok("SELECT INBOX").await?;
        let code = &inbox.find("HIGHESTMODSEQ").context("no mod-sequence")?.text;
        let mod_seq = code.split([' ', ']']).nth(3).unwrap_or_default();
        ensure!(mod_seq.parse::<u32>().is_ok(), "{code}");
        let fetched = self.imap.ok("FETCH * (EMAILID)").await?;
        let line = &fetched.find("EMAILID").context("no EMAILID")?.text;
        let email = line.split(['(', ')']).nth(2).unwrap_or_default();
        let email = self.jmap.call("Email/get", json!({"ids": [email]})).await?;
        assert_eq!(email["list"][0]["subject"], name);
        for (kind, property) in [("Email", "id"), ("Thread", "threadId"), ("blob", "blobId")] {
            ids.insert(kind, text(&email["list"][0][property])?);
        }

        self.imap.ok(&format!("SELECT {folder}")).await?;
        self.expunge_all().await?;
        let deleted = self.jmap.call("DeletedEmail/list", json!({})).await?;
        ids.insert("DeletedEmail", text(&deleted["list"][0]["id"])?);
        Ok(ids)
    }

    async fn create_settings(&self, name: &str) -> Result<Ids> {
        let source = format!("# {name}\nkeep;\n");
        let blob = self.jmap.upload("application/sieve", source.as_bytes());
        let script = json!({"name": name, "blobId": blob.await?});
        let script = self.set("SieveScript", script).await?;
        let identity = json!({"name": name, "email": self.address});
        let identity = self.set("Identity", identity).await?;
        let rule = json!({"sender": format!("{name}.test"), "action": "block"});
        self.set("SenderRule", rule).await?;
        let update = json!({"update": {"singleton": {"theme": name}}});
        let set = self.jmap.call("Preferences/set", update).await?;
        ensure!(set["notUpdated"].is_null(), "{set}");
        Ok(Ids::from([
            ("SieveScript", text(&script["id"])?),
            ("script's blob", text(&script["blobId"])?),
            ("Identity", text(&identity["id"])?),
        ]))
    }

    async fn create_collections(&self, name: &str) -> Result<Ids> {
        let book = self.set("AddressBook", json!({"name": name})).await?;
        let mut ids = Ids::from([("AddressBook", text(&book["id"])?)]);
        for uid in [name, "deleted"] {
            let path = self.dav.book(&format!("default/{uid}.vcf"));
            self.dav.put(&path, &card(uid, "FN:Ann")).await?;
        }
        self.dav
            .delete(&self.dav.book("default/deleted.vcf"))
            .await?;
        let deleted = self.jmap.call("DeletedContact/list", json!({})).await?;
        ids.insert("DeletedContact", text(&deleted["list"][0]["id"])?);
        let cards = self.get("ContactCard").await?;
        let own = list(&cards, "list").iter().find(|it| it["uid"] == name);
        ids.insert("ContactCard", text(&own.context("no card")?["id"])?);

        let path = self.dav.calendar(&format!("default/{name}.ics"));
        let object = event(name, "DTSTART:20300304T120000Z");
        let put = self.dav.put(&path, &object).await?;
        ids.insert("ETag", put.header("etag").to_owned());
        let properties = format!("<sync-token/><getctag xmlns=\"{CALENDARSERVER}\"/>");
        let calendar = self.dav.calendar("default/");
        let found = self.dav.propfind(&calendar, "0", &properties).await?;
        for name in [(DAV, "sync-token"), (CALENDARSERVER, "getctag")] {
            ids.insert(name.1, found.find(name).context(name.1)?.text().to_owned());
        }
        Ok(ids)
    }

    /// The states that an event stream reports to a client that has none.
    async fn pushed_states(&self) -> Result<Value> {
        let path = "/jmap/events?types=*&closeafter=state&ping=0";
        let headers = [
            ("Authorization", self.jmap.authorization.as_str()),
            ("Last-Event-ID", "Email=0"),
        ];
        let events = http(self.jmap.server, "GET", path, &headers, b"")
            .await?
            .text();
        let data = events.lines().find_map(|line| line.strip_prefix("data: "));
        let mut data: Value = serde_json::from_str(data.with_context(|| events.clone())?)?;
        Ok(data["changed"][&self.jmap.account].take())
    }

    /// The ids that an account has from its creation.
    pub(super) async fn first_ids(&mut self) -> Result<Ids> {
        let status = self.imap.ok("STATUS INBOX (UIDVALIDITY)").await?;
        let validity = status.find("UIDVALIDITY").context("no UIDVALIDITY")?;
        Ok(Ids::from([
            ("account", self.jmap.account.clone()),
            ("UIDVALIDITY", validity.text.clone()),
        ]))
    }

    /// Shares the INBOX with Alice, whose IMAP lists it by the owner's id.
    pub(super) async fn is_listed_by_alice(&mut self, site: &Site) -> Result<()> {
        self.imap.ok(&format!("SETACL INBOX {ALICE} lr")).await?;
        let mut alice = Imap::login(site.cluster.imap()?, ALICE, PASSWORD).await?;
        let listed = alice.ok("LIST \"\" * RETURN (STATUS (MESSAGES))").await?;
        let owner = self.address.split('@').next().unwrap_or_default();
        let mut lines = listed.untagged.iter().map(|line| &line.text);
        ensure!(
            lines.any(|line| line.contains(owner) && line.contains("(MESSAGES 1)")),
            "{listed:?}"
        );
        Ok(())
    }

    /// The ids that a restore keeps: all but those of mailboxes.
    pub(super) async fn lasting_ids(&self) -> Result<Vec<String>> {
        let mut ids = self.uidls().await?;
        ids.push(self.jmap.account.clone());
        let kinds = OBJECTS.into_iter().filter(|kind| *kind != "Mailbox");
        let methods = kinds.map(|kind| format!("{kind}/get"));
        for method in methods.chain(["DeletedEmail/list", "DeletedContact/list"].map(String::from))
        {
            let found = self.jmap.call(&method, json!({})).await?;
            let line = |it: &Value| format!("{method} {} {}", it["id"], it["blobId"]);
            ids.extend(list(&found, "list").iter().map(line));
        }
        Ok(ids)
    }

    /// Checks that ids and states of another history name nothing here.
    pub(super) async fn check_unknown(&self, ids: &Ids) -> Result<()> {
        for kind in OBJECTS {
            let wanted = json!({"ids": [ids[kind]]});
            let found = self.jmap.call(&format!("{kind}/get"), wanted).await?;
            assert_eq!(found["notFound"], json!([ids[kind]]), "{kind}");
        }
        for kind in ["blob", "script's blob"] {
            assert_eq!(self.jmap.download(&ids[kind]).await?.status, 404, "{kind}");
        }
        for (kind, state) in HISTORIES {
            let since = json!({"sinceState": ids[state]});
            let error = self.jmap.error(&format!("{kind}/changes"), since).await?;
            assert_eq!(error, "cannotCalculateChanges", "{kind}");
        }
        for (kind, state) in GUARDS.into_iter().chain([HISTORIES[0]]) {
            let guarded = json!({"ifInState": ids[state]});
            let error = self.jmap.error(&format!("{kind}/set"), guarded).await?;
            assert_eq!(error, "stateMismatch", "{kind}");
        }
        let since = json!({"sinceQueryState": ids["query state"]});
        let error = self.jmap.error("Email/queryChanges", since).await?;
        assert_eq!(error, "cannotCalculateChanges");
        let report = document(&format!(
            "<sync-collection><sync-token>{}</sync-token><sync-level>1</sync-level>\
             <prop><getetag/></prop></sync-collection>",
            ids["sync-token"]
        ));
        let calendar = self.dav.calendar("default/");
        let reply = self.dav.send("REPORT", &calendar, &[], &report).await?;
        ensure!(
            reply.text().contains("valid-sync-token"),
            "{}",
            reply.text()
        );
        Ok(())
    }

    /// The UIDLs of INBOX, in order.
    pub(super) async fn uidls(&self) -> Result<Vec<String>> {
        let mut stream = TcpStream::connect(self.pop3).await?;
        let commands = format!(
            "USER {}\r\nPASS {PASSWORD}\r\nUIDL\r\nQUIT\r\n",
            self.address
        );
        stream.write_all(commands.as_bytes()).await?;
        let mut responses = String::new();
        stream.read_to_string(&mut responses).await?;
        ensure!(!responses.contains("-ERR"), "{responses}");
        let listed = responses.lines().filter(|line| !line.starts_with('+'));
        let listed = listed.filter_map(|line| line.split_once(' '));
        Ok(listed.map(|(_, uidl)| uidl.to_owned()).collect())
    }

    pub(super) async fn empty_inbox(&mut self) -> Result<()> {
        self.imap.ok("SELECT INBOX").await?;
        self.expunge_all().await
    }

    async fn expunge_all(&mut self) -> Result<()> {
        self.imap.ok("STORE 1:* +FLAGS (\\Deleted)").await?;
        self.imap.ok("CLOSE").await.map(drop)
    }
}
