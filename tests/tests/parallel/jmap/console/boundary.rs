//! Organisations: nothing but mail crosses from one to another, unless a global administrator allows it.

use anyhow::{Context, Result, ensure};
use postino_tests::dav::{Dav, event};
use postino_tests::imap::Imap;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB};
use serde_json::{Value, json};

use super::scope::{OLGA, add_olga};
use super::{Api, Bench, password_of};
use crate::jmap::client::{Jmap, basic, http, text};

/// Olga administers other.test. Ann is her user, and so is Sam in branch.test. Bob is another customer's.
const ANN: &str = "ann@other.test";
const SAM: &str = "sam@branch.test";
const STAFF: &str = "staff@other.test";
const SALES: &str = "sales@other.test";
const ROOM: &str = "room@other.test";

impl Bench {
    async fn run(&self, command: &str) -> Result<String> {
        let arguments = Vec::from_iter(command.split(' '));
        self.postino.done(&arguments).await
    }

    async fn listed(&self, command: &str) -> Result<Value> {
        let printed = self.run(&format!("{command} --json")).await?;
        Ok(serde_json::from_str(&printed)?)
    }

    async fn refuses(&self, command: &str, why: &str) -> Result<()> {
        let arguments = Vec::from_iter(command.split(' '));
        let output = self.postino.command(&arguments).await?;
        let is_refused = output.code != 0 && output.stderr.contains(why);
        ensure!(is_refused, "{command}: {}", output.stderr);
        Ok(())
    }

    async fn imap_of(&self, user: &str) -> Result<Imap> {
        Imap::login(self.postino.imap(), user, password_of(user)).await
    }

    async fn jmap_of(&self, user: &str) -> Result<Jmap> {
        Jmap::connect(self.alice.server, basic(user, password_of(user))).await
    }

    fn dav_of(&self, user: &str) -> Dav {
        Dav::new(self.alice.server, user, password_of(user))
    }

    /// Whether SETACL on the owner's INBOX succeeds.
    async fn sets_acl(&self, owner: &str, entry: &str) -> Result<bool> {
        let mut imap = self.imap_of(owner).await?;
        let reply = imap.command(&format!("SETACL INBOX {entry}")).await?;
        Ok(reply.tagged.starts_with("OK"))
    }

    /// Whether IMAP lists a mailbox of the owner.
    async fn sees(&self, user: &str, owner: &str) -> Result<bool> {
        let listed = self.imap_of(user).await?.ok("LIST \"\" *").await?;
        Ok(listed.find(owner).is_some())
    }

    /// Whether submission accepts this envelope.
    async fn sends(&self, user: &str, from: &str, to: &str) -> Result<bool> {
        let mut smtp = Smtp::greet(self.postino.address("submission")).await?;
        ensure!(smtp.authenticate(user, password_of(user)).await?.code == 235);
        for command in [format!("MAIL FROM:<{from}>"), format!("RCPT TO:<{to}>")] {
            match smtp.command(&command).await?.code {
                250 => {}
                500.. => return Ok(false),
                code => anyhow::bail!("{command}: {code}"),
            }
        }
        Ok(true)
    }

    /// The ids that `Principal/query` finds for an address.
    async fn principals(&self, user: &str, email: &str) -> Result<Vec<String>> {
        let filter = json!({"filter": {"email": email}});
        let jmap = self.jmap_of(user).await?;
        let found = jmap.call("Principal/query", filter).await?;
        found["ids"]
            .as_array()
            .context("ids")?
            .iter()
            .map(text)
            .collect()
    }

    /// Whether JMAP shares the owner's whole account with a principal.
    async fn delegates(&self, owner: &str, id: &str) -> Result<bool> {
        let grant = json!({"rights": {"mayReadItems": true}, "maySendAs": true});
        let jmap = self.jmap_of(owner).await?;
        let set = jmap
            .call("Delegation/set", json!({"update": {id: grant}}))
            .await?;
        Ok(set["updated"].get(id).is_some())
    }

    /// Whether a user gets another's busy times, and finds them in the address book.
    async fn knows(&self, user: &str, other: &str) -> Result<[bool; 2]> {
        let arguments = json!({"emails": [other], "timeZone": "Etc/UTC",
            "start": "2091-01-01T00:00:00", "end": "2091-01-02T00:00:00"});
        let jmap = self.jmap_of(user).await?;
        let times = jmap.call("Agenda/freeBusy", arguments).await?;
        let dav = self.dav_of(user);
        let cards = dav.list(&dav.book("directory/")).await?.concat();
        let name = other.split('@').next().unwrap_or_default();
        Ok([
            !times["list"][0]["busy"].is_null(),
            cards.contains(&format!("directory/{name}")),
        ])
    }

    /// Whether the room accepts an invitation for this hour.
    async fn books(&self, user: &str, hour: u32) -> Result<bool> {
        let lines = format!(
            "DTSTART:20910101T{hour}0000Z\nDURATION:PT1H\nORGANIZER:mailto:{user}\n\
             ATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{ROOM}"
        );
        let (dav, uid) = (self.dav_of(user), format!("at-{hour}"));
        let path = dav.calendar(&format!("default/{uid}.ics"));
        dav.put(&path, &event(&uid, &lines)).await?;
        until("the room answers", seconds(60), async || {
            let stored = dav.get(&path).await.ok()?.replace("\r\n ", "");
            let is_accepted = stored.contains("PARTSTAT=ACCEPTED");
            (is_accepted || stored.contains("PARTSTAT=DECLINED")).then_some(is_accepted)
        })
        .await
    }

    /// The crossings, each as one line, sorted.
    async fn crossings(&self) -> Result<Vec<String>> {
        let listed = self.listed("organisation crossings").await?;
        let line = |it: &Value| {
            let parts =
                ["kind", "from", "to", "state"].map(|name| it[name].as_str().unwrap_or("?"));
            parts.join(" ")
        };
        let mut lines = Vec::from_iter(listed.as_array().context("a list")?.iter().map(line));
        lines.sort();
        Ok(lines)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_mail_crosses_between_organisations() -> Result<()> {
    let bench = Bench::start().await?;
    let olga = add_olga(&bench.alice).await?;
    bench.run("domain add branch.test").await?;
    for user in [ANN, SAM] {
        bench.alice.add_account(user).await?;
    }
    bench.run(&format!("account add {ROOM} --room")).await?;
    bench
        .run(&format!("group add {STAFF} {OLGA} {SAM}"))
        .await?;
    bench.run(&format!("alias add {SALES} {BOB}")).await?;

    let bob = without_organisations(&bench, &olga).await?;
    // An open session loses a share at once.
    let mut open = bench.imap_of(BOB).await?;
    let listed = open.ok("LIST \"\" */INBOX").await?;
    let line = &listed.find(ANN).context("Ann's INBOX")?.text;
    let name = line.split_once("\"/\" ").context("a name")?.1.trim();
    open.ok(&format!("EXAMINE {name}")).await?;
    open.ok("SEARCH ALL").await?;
    bench
        .run("organisation add Acme other.test branch.test")
        .await?;
    let searched = open.command("SEARCH ALL").await;
    assert!(!searched.is_ok_and(|it| it.tagged.starts_with("OK")));
    users_stay_within(&bench, &bob).await?;
    only_a_global_administrator_crosses(&bench, &olga).await?;
    renames(&bench).await
}

/// Returns the id of Bob's principal.
async fn without_organisations(bench: &Bench, olga: &Api) -> Result<String> {
    let advised = bench.alice.get("/organisations").await?;
    assert_eq!(
        advised["unseparated"],
        json!(["branch.test", "example.org", "other.test"])
    );
    let listed = bench.postino.command(&["organisation", "list"]).await?;
    assert!(
        listed.stderr.contains("have different administrators"),
        "{}",
        listed.stderr
    );
    assert_eq!(bench.knows(ANN, SAM).await?, [false; 2]);
    assert!(bench.sends(BOB, SALES, STAFF).await?);

    // JMAP shares with whom IMAP does, but only by the whole address.
    let bob = bench.principals(BOB, BOB).await?.concat();
    assert!(!bench.delegates(ANN, &bob).await?);
    let introduced = bench.principals(ANN, BOB).await?.concat();
    assert!(bench.delegates(ANN, &introduced).await?);
    assert!(bench.sends(BOB, ANN, ALICE).await?);
    assert!(bench.sets_acl(ANN, &format!("{ALICE} lr")).await?);
    assert!(bench.sets_acl(BOB, &format!("{STAFF} lr")).await?);
    assert!(bench.sees(OLGA, BOB).await? && bench.sees(ALICE, ANN).await?);

    // Olga sees and ends every share of her accounts.
    let shares = format!("/shares/{ANN}");
    let calendar = json!({"grantee": OLGA, "calendar": "default", "rights": "read"});
    olga.call(&format!("POST {shares}"), calendar).await?;
    assert_eq!(olga.column(&shares, "grantee").await?, [ALICE, BOB, OLGA]);
    assert_eq!(olga.get(&shares).await?["items"][2]["calendar"], "default");
    for part in [format!("{OLGA}?calendar=default"), ALICE.to_owned()] {
        olga.call(&format!("DELETE {shares}/{part}"), Value::Null)
            .await?;
    }
    assert_eq!(olga.column(&shares, "grantee").await?, [BOB]);
    assert!(!bench.sees(ALICE, ANN).await?);
    Ok(bob)
}

async fn users_stay_within(bench: &Bench, bob: &str) -> Result<()> {
    let expected = [
        format!("alias {SALES} {BOB} mail only"),
        format!("share {ANN} {BOB} suspended"),
        format!("share {BOB} {STAFF} suspended"),
    ];
    assert_eq!(bench.crossings().await?, expected);
    assert!(!bench.sees(BOB, ANN).await? && !bench.sees(OLGA, BOB).await?);
    let acl = bench.imap_of(BOB).await?.ok("GETACL INBOX").await?;
    assert!(acl.find(STAFF).is_none());
    let calendar = format!("/dav/calendars/{ANN}/default/");
    let dav = bench.dav_of(BOB);
    assert_eq!(
        dav.send("PROPFIND", &calendar, &[("Depth", "0")], "")
            .await?
            .status,
        404
    );
    for (from, to) in [(ANN, ALICE), (SALES, ALICE), (BOB, STAFF)] {
        assert!(!bench.sends(BOB, from, to).await?, "{from} to {to}");
    }
    assert!(bench.sends(BOB, BOB, ANN).await? && bench.sends(SAM, SAM, STAFF).await?);

    bench
        .run(&format!("alias add boss@other.test {ANN}"))
        .await?;
    for grantee in [ANN, STAFF, "boss@other.test"] {
        assert!(!bench.sets_acl(BOB, &format!("{grantee} lr")).await?);
    }
    assert!(!bench.sets_acl(ANN, &format!("{ALICE} lr")).await?);
    assert_eq!(bench.principals(ANN, BOB).await?, [""; 0]);
    assert!(!bench.delegates(ANN, bob).await?);
    assert_eq!(bench.knows(BOB, ANN).await?, [false; 2]);
    assert!(!bench.books(BOB, 10).await?);

    // The domains of one organisation are colleagues.
    assert_eq!(bench.knows(ANN, SAM).await?, [true; 2]);
    let sam = bench.principals(ANN, "sa").await?.concat();
    assert!(bench.delegates(ANN, &sam).await? && bench.sees(SAM, ANN).await?);
    assert!(bench.books(SAM, 11).await?);
    Ok(())
}

async fn only_a_global_administrator_crosses(bench: &Bench, olga: &Api) -> Result<()> {
    // Even an administrator of both domains does not.
    let both = json!({"domains": ["other.test", "example.org"]});
    bench
        .alice
        .call(&format!("PUT /administrators/{OLGA}"), both)
        .await?;
    for (request, body) in [
        (
            format!("POST /shares/{ANN}"),
            json!({"grantee": BOB, "sendAs": true}),
        ),
        (format!("PATCH /groups/{STAFF}"), json!({"add": [BOB]})),
        (
            format!("POST /accounts/{ANN}/rename"),
            json!({"to": "ann@example.org"}),
        ),
        // The new address is an alias of the account.
        (format!("POST /accounts/{BOB}/rename"), json!({"to": SALES})),
        ("DELETE /organisations/acme".to_owned(), Value::Null),
    ] {
        assert_eq!(olga.send(&request, &body).await?.status, 403, "{request}");
    }
    // Nor does a provider, whatever its token allows.
    let authorization = ("Authorization", bench.alice.credential.1.as_str());
    let headers = [authorization, ("Content-Type", "application/scim+json")];
    let scim = async |method: &str, path: &str, body: Value| {
        let (path, body) = (format!("/scim/v2/{path}"), body.to_string());
        http(bench.alice.server, method, &path, &headers, body.as_bytes()).await
    };
    let made = scim("POST", "Users", json!({"userName": "kim@example.org"})).await?;
    let kim = text(&made.json()["id"])?;
    let moved = scim(
        "PUT",
        &format!("Users/{kim}"),
        json!({"userName": "kim@other.test"}),
    )
    .await?;
    let group = json!({"displayName": "crew@other.test", "members": [{"value": kim}]});
    let joined = scim("POST", "Groups", group).await?;
    assert_eq!([moved.status, joined.status], [403; 2], "{}", joined.text());

    // The consent covers this share, and does not revive the suspended ones.
    bench
        .run(&format!(
            "share add {ANN} {BOB} --mailbox INBOX --rights read"
        ))
        .await?;
    assert!(bench.sees(BOB, ANN).await? && !bench.sends(BOB, ANN, ALICE).await?);
    assert!(bench.sets_acl(ANN, &format!("{BOB} lr")).await?);
    assert!(!bench.sets_acl(ANN, &format!("{BOB} lrw")).await?);
    assert!(
        !bench
            .delegates(ANN, &bench.principals(ANN, BOB).await?.concat())
            .await?
    );

    // A member from outside gets the group's mail, but not what is shared with the group.
    bench
        .run(&format!("group member add {STAFF} {BOB}"))
        .await?;
    assert!(bench.sends(BOB, BOB, STAFF).await?);
    assert!(bench.sets_acl(OLGA, &format!("{STAFF} lr")).await?);
    assert!(bench.sees(SAM, OLGA).await? && !bench.sees(BOB, OLGA).await?);
    let kinds = bench.alice.column("/crossings?q=staff", "kind").await?;
    assert_eq!(kinds, ["member", "share"]);
    Ok(())
}

async fn renames(bench: &Bench) -> Result<()> {
    bench.run("domain rename branch.test office.test").await?;
    bench.run("domain remove branch.test").await?;
    let acme = json!([{"name": "acme", "domains": ["office.test", "other.test"]}]);
    assert_eq!(bench.listed("organisation list").await?, acme);
    assert!(bench.sees("sam@office.test", ANN).await?);
    for (command, why) in [
        (
            "organisation add rival office.test",
            "in the organisation acme",
        ),
        ("organisation add a/b example.org", "name has 1 to 63"),
        ("organisation add rival nowhere.test", "not hosted here"),
        ("organisation remove rival", "no organisation rival"),
        (
            "group rename staff@other.test staff@example.org",
            "another organisation",
        ),
    ] {
        bench.refuses(command, why).await?;
    }

    // An account that moves out loses its groups, its shares and its former address as a sender.
    let moved = "sam@example.org";
    bench
        .run(&format!("account rename sam@office.test {moved}"))
        .await?;
    assert!(!bench.sees(moved, ANN).await?);
    assert!(!bench.sends(moved, moved, STAFF).await?);
    assert!(!bench.sends(moved, "sam@office.test", ALICE).await?);

    bench.run("organisation remove acme").await?;
    assert_eq!(bench.crossings().await?, [""; 0]);
    assert!(bench.sees(moved, ANN).await?);
    let is_audited = |page: &Value| page["items"][0]["result"] == "done";
    bench
        .alice
        .until("/audit?q=RemoveOrganisation", is_audited)
        .await?;
    Ok(())
}
