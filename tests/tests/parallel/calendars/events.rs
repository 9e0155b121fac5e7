//! The JMAP extension for calendars.

mod planning;

use anyhow::Result;
use postino_tests::dav::{Site, event};
use postino_tests::jmap::{Jmap, text};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB};
use serde_json::{Value, json};

const ZONE: &str = "Europe/Rome";

/// A user with a calendar open.
struct View {
    jmap: Jmap,
    calendar: Value,
}

impl View {
    async fn open(site: &Site, user: &str) -> Result<Self> {
        let jmap = site.jmap(user).await?;
        let calendar = jmap.call("Agenda/list", json!({})).await?["list"][0]["id"].take();
        Ok(Self { jmap, calendar })
    }

    async fn new_calendar(&self, name: &str) -> Result<Self> {
        let calendar = self
            .jmap
            .call("Agenda/create", json!({"name": name}))
            .await?["id"]
            .take();
        Ok(Self {
            jmap: self.jmap.clone(),
            calendar,
        })
    }

    async fn year(&self, year: u32) -> Result<Vec<Value>> {
        let query = json!({
            "start": format!("{year}-01-01T00:00:00"), "end": format!("{year}-12-31T00:00:00"),
            "timeZone": ZONE, "calendarIds": [self.calendar],
        });
        Ok(serde_json::from_value(
            self.jmap.call("AgendaEvent/list", query).await?["list"].take(),
        )?)
    }

    /// Each occurrence as `MM-DDTHH title`.
    async fn outline(&self, year: u32) -> Result<Vec<String>> {
        let line = |it: &Value| {
            Ok(format!(
                "{} {}",
                &text(&it["start"])?[5..13],
                text(&it["title"])?
            ))
        };
        self.year(year).await?.iter().map(line).collect()
    }

    /// The arguments that create an event from 09:00 to 10:00.
    fn draft(&self, day: &str, more: Value) -> Value {
        let fields = json!({
            "calendarId": self.calendar, "timeZone": ZONE,
            "start": format!("{day}T09:00:00"), "end": format!("{day}T10:00:00"),
        });
        json!({"event": with(fields, more)})
    }

    async fn create(&self, day: &str, more: Value) -> Result<Value> {
        self.jmap
            .call("AgendaEvent/create", self.draft(day, more))
            .await
    }

    async fn read(&self, occurrence: &Value) -> Result<Value> {
        let query = json!({"id": occurrence["id"], "recurrenceId": occurrence["recurrenceId"], "timeZone": ZONE});
        Ok(self.jmap.call("AgendaEvent/read", query).await?["event"].take())
    }
}

fn with(mut object: Value, more: Value) -> Value {
    for (name, value) in more.as_object().into_iter().flatten() {
        object[name] = value.clone();
    }
    object
}

fn target(occurrence: &Value, scope: &str, more: Value) -> Value {
    let names = ["id", "recurrenceId", "version"].map(|name| (name, occurrence[name].clone()));
    with(
        names.into_iter().chain([("scope", scope.into())]).collect(),
        more,
    )
}

fn retitle(occurrence: &Value, scope: &str, title: &str) -> Value {
    target(occurrence, scope, json!({"changes": {"title": title}}))
}

#[tokio::test(flavor = "multi_thread")]
async fn web_mail_edits_shares_and_schedules_events() -> Result<()> {
    let site = Site::start().await?;
    let (alice, bob) = (
        View::open(&site, ALICE).await?,
        View::open(&site, BOB).await?,
    );
    a_series_is_edited_in_parts(&site, &alice).await?;
    bad_input_changes_nothing(&alice).await?;
    a_delegate_sees_only_the_time_of_a_private_event(&alice, &bob).await?;
    an_export_comes_in_pieces(&alice).await?;
    attendees_answer(&site, &alice, &bob).await?;
    planning::a_room_is_taken_on_one_date(&alice, &bob).await?;
    planning::a_move_is_undone(&alice, &bob).await?;
    planning::a_group_has_its_members_times(&site, &alice, &bob).await?;
    an_emailed_invitation_waits_for_a_click(&bob).await
}

async fn a_series_is_edited_in_parts(site: &Site, alice: &View) -> Result<()> {
    let (dav, jmap) = (site.dav(ALICE), &alice.jmap);
    let path = dav.calendar("default/series.ics");
    let lines = "DTSTART;TZID=Eastern Standard Time:20600308T090000\nDURATION:PT1H\nSUMMARY:a\n\
                 RRULE:FREQ=WEEKLY;BYDAY=MO;COUNT=4\nX-KEPT:yes";
    dav.put(&path, &event("series", lines)).await?;
    assert_eq!(
        alice.outline(2060).await?,
        ["03-08T15 a", "03-15T14 a", "03-22T14 a", "03-29T15 a"]
    );
    let change = retitle(&alice.year(2060).await?[1], "this", "b");
    jmap.call("AgendaEvent/update", change.clone()).await?;
    assert_eq!(
        jmap.error("AgendaEvent/update", change).await?,
        "stateMismatch"
    );
    for (at, occurrence) in alice.year(2060).await?.iter().enumerate() {
        assert_eq!(alice.read(occurrence).await?["isException"], at == 1);
    }
    let drag =
        json!({"start": "2060-03-23T16:00:00", "end": "2060-03-23T17:00:00", "timeZone": ZONE});
    jmap.call(
        "AgendaEvent/move",
        target(&alice.year(2060).await?[2], "following", drag),
    )
    .await?;
    let moved = alice.read(&alice.year(2060).await?[3]).await?;
    assert_eq!(
        [&moved["start"], &moved["timeZone"]],
        ["2060-03-30T11:00:00", "America/New_York"]
    );
    assert_eq!(dav.get(&path).await?.matches("X-KEPT:yes").count(), 2);

    for _ in 0..2 {
        jmap.call(
            "AgendaEvent/destroy",
            target(&alice.year(2060).await?[0], "this", json!({})),
        )
        .await?;
    }
    assert_eq!(alice.outline(2060).await?, ["03-23T16 a", "03-30T17 a"]);
    let deleted = jmap
        .call("AgendaEvent/deleted", json!({"timeZone": ZONE}))
        .await?;
    jmap.call(
        "AgendaEvent/recover",
        json!({"id": deleted["list"][0]["id"]}),
    )
    .await?;
    let other = alice.new_calendar("Other").await?;
    let changes = json!({"changes": {"calendarId": other.calendar, "reminders": [30]}});
    jmap.call("AgendaEvent/update", target(&moved, "all", changes))
        .await?;
    assert_eq!(alice.outline(2060).await?, ["03-15T14 b"]);
    assert_eq!(
        other.year(2060).await?[0]["alerts"],
        json!(["2060-03-23T14:30:00Z"])
    );
    Ok(())
}

async fn bad_input_changes_nothing(alice: &View) -> Result<()> {
    for (fields, expected) in [
        (json!({"end": "2061-01-01T08:00:00"}), "invalidArguments"),
        (json!({"timeZone": "Nowhere"}), "invalidArguments"),
        (
            json!({"rule": "FREQ=DAILY\r\nSUMMARY:a"}),
            "invalidArguments",
        ),
        (json!({"attendees": [{"email": "bob"}]}), "invalidArguments"),
        (json!({"rule": "FREQ=SECONDLY"}), "tooLarge"),
        (json!({"calendarId": "G0-1"}), "notFound"),
    ] {
        let draft = alice.draft("2061-01-01", fields.clone());
        assert_eq!(
            alice.jmap.error("AgendaEvent/create", draft).await?,
            expected,
            "{fields}"
        );
    }
    assert!(alice.year(2061).await?.is_empty());
    Ok(())
}

async fn a_delegate_sees_only_the_time_of_a_private_event(alice: &View, bob: &View) -> Result<()> {
    let own = alice.new_calendar("Team").await?;
    own.create("2062-01-01", json!({"title": "open"})).await?;
    own.create(
        "2062-01-02",
        json!({"title": "secret", "description": "secret", "isPrivate": true}),
    )
    .await?;
    let (id, jmap) = (&own.calendar, &own.jmap);
    let shared = View {
        jmap: bob.jmap.clone(),
        calendar: id.clone(),
    };
    assert!(shared.year(2062).await?.is_empty());
    assert!(shared.read(&own.year(2062).await?[0]).await.is_err());
    let grant = |access| json!({"id": id, "principalId": "anyone", "access": access});
    jmap.call("Agenda/share", grant("read")).await?;
    let visible = async || shared.year(2062).await.ok().filter(|it| it.len() == 2);
    let seen = until("the shared calendar", seconds(30), visible).await?;
    for (user, text, count) in [(alice, "SECRET", 1), (bob, "secret", 0), (bob, "open", 1)] {
        let query = json!({"text": text, "timeZone": ZONE, "calendarIds": [id]});
        let found = user.jmap.call("AgendaEvent/search", query).await?;
        assert_eq!(
            found["list"].as_array().map(Vec::len),
            Some(count),
            "{text}"
        );
    }
    let export = bob.jmap.call("Agenda/export", json!({"id": id})).await?;
    assert!(
        !json!([seen, shared.read(&seen[1]).await?, export])
            .to_string()
            .contains("secret")
    );
    assert_eq!(
        bob.jmap
            .error("AgendaEvent/update", retitle(&seen[0], "all", "b"))
            .await?,
        "forbidden"
    );

    jmap.call("Agenda/share", grant("write")).await?;
    assert_eq!(
        jmap.call("Agenda/grants", json!({"id": id})).await?["list"],
        json!([{"id": "anyone", "access": "write"}])
    );
    bob.jmap
        .call("AgendaEvent/update", retitle(&seen[0], "all", "b"))
        .await?;
    assert_eq!(
        bob.jmap
            .error("AgendaEvent/update", retitle(&seen[1], "all", "b"))
            .await?,
        "forbidden"
    );
    assert_eq!(own.outline(2062).await?, ["01-01T09 b", "01-02T09 secret"]);
    jmap.call("Agenda/update", json!({"id": id, "color": "#00aa00"}))
        .await?;
    let listed = bob.jmap.call("Agenda/list", json!({})).await?["list"][1].take();
    assert_eq!(
        [&listed["name"], &listed["color"], &listed["owner"]],
        ["Team", "#00aa00", ALICE]
    );
    jmap.call("Agenda/destroy", json!({"id": id})).await?;
    assert!(shared.year(2062).await?.is_empty());
    Ok(())
}

async fn an_export_comes_in_pieces(alice: &View) -> Result<()> {
    let (view, jmap) = (alice.new_calendar("Imported").await?, &alice.jmap);
    let lines = format!(
        "DTSTART:20630101T090000\nDESCRIPTION:{}",
        "x".repeat(800_000)
    );
    let mut file =
        ["a", "b", "c", "d"].map(|uid| event(uid, &lines)).concat() + &event("e", "DTSTART:soon");
    file = file.replace("VERSION:2.0", "X-WR-TIMEZONE:Asia/Tokyo");
    let blob = jmap.upload("text/calendar", file.as_bytes()).await?;
    let report = jmap
        .call(
            "Agenda/import",
            json!({"id": view.calendar, "blobId": blob}),
        )
        .await?;
    assert_eq!(report["created"], 4);
    assert_eq!(
        report["problems"],
        json!(["line 44: DTSTART has the invalid value \"soon\""])
    );
    let (mut pieces, mut after) = (Vec::new(), Value::Null);
    while pieces.is_empty() || !after.is_null() {
        let mut piece = jmap
            .call(
                "Agenda/export",
                json!({"id": view.calendar, "after": after}),
            )
            .await?;
        pieces.push(text(&piece["text"])?);
        after = piece["next"].take();
    }
    assert!(pieces.len() > 1);
    let lines = [
        "BEGIN:VCALENDAR",
        "BEGIN:VTIMEZONE",
        "BEGIN:VEVENT",
        "END:VCALENDAR",
    ];
    assert_eq!(
        lines.map(|line| pieces.concat().matches(line).count()),
        [1, 1, 4, 1]
    );
    Ok(())
}

async fn attendees_answer(site: &Site, alice: &View, bob: &View) -> Result<()> {
    let room = "room@example.org";
    site.run(&["account", "add", room, "--room"]).await?;
    let listed = async || {
        (alice.jmap.call("Agenda/rooms", json!({})).await.ok()?["list"][0]["email"] == room)
            .then_some(())
    };
    until("the room", seconds(30), listed).await?;
    let attendees = json!([{"email": BOB}, {"email": room, "isRoom": true}]);
    let meeting = alice
        .create(
            "2064-01-01",
            json!({"rule": "FREQ=DAILY;COUNT=2", "attendees": attendees}),
        )
        .await?;
    let invited = until("the invitation", seconds(30), async || {
        bob.year(2064).await.ok()?.pop()
    })
    .await?;
    assert_eq!(
        bob.jmap
            .error("AgendaEvent/update", retitle(&invited, "all", "b"))
            .await?,
        "forbidden"
    );
    bob.jmap
        .call(
            "AgendaEvent/answer",
            target(&invited, "this", json!({"answer": "declined"})),
        )
        .await?;
    let second = alice.year(2064).await?.remove(1);
    let answered = async || {
        let all = alice.read(&second).await.ok()?["attendees"].take();
        let states = [
            &all[0]["participation"],
            &all[0]["delivery"]["state"],
            &all[1]["participation"],
        ];
        (states == ["declined", "delivered", "accepted"]).then_some(())
    };
    until("both answers", seconds(30), answered).await?;

    let mut query = json!({
        "start": "2064-01-01T00:00:00", "end": "2064-02-01T00:00:00", "timeZone": "UTC",
        "emails": [BOB, room, "guest@far.test"],
    });
    let found = alice.jmap.call("Agenda/freeBusy", query.clone()).await?["list"].take();
    assert_eq!(
        found[0]["busy"],
        json!([{"start": "2064-01-01T08:00:00", "end": "2064-01-01T09:00:00"}])
    );
    assert_eq!(
        json!([found[1]["isRoom"], found[2]["busy"]]),
        json!([true, null])
    );
    query["ignoreId"] = meeting["id"].clone();
    assert_eq!(
        alice.jmap.call("Agenda/freeBusy", query).await?["list"][1]["busy"],
        json!([])
    );
    Ok(())
}

async fn an_emailed_invitation_waits_for_a_click(bob: &View) -> Result<()> {
    bob.create("2065-01-01", json!({"title": "Dentist"}))
        .await?;
    let lines = format!(
        "DTSTART:20650101T083000Z\nDURATION:PT1H\nSUMMARY:=A3=F3d=BC\nORGANIZER:mailto:{ALICE}\nATTENDEE:mailto:{BOB}"
    );
    let message = format!(
        "From: {ALICE}\r\nContent-Type: text/calendar; charset=iso-8859-2\r\n\
         Content-Transfer-Encoding: quoted-printable\r\n\r\n{}",
        event("emailed", &lines).replace("VERSION", "METHOD:REQUEST\r\nVERSION")
    );
    let jmap = &bob.jmap;
    let mailbox = text(&jmap.call("Mailbox/get", json!({})).await?["list"][0]["id"])?;
    let email = json!({"blobId": jmap.upload("message/rfc822", message.as_bytes()).await?, "mailboxIds": {mailbox: true}});
    let id = jmap
        .call("Email/import", json!({"emails": {"a": email}}))
        .await?["created"]["a"]["id"]
        .take();
    let email = jmap
        .call(
            "Email/get",
            json!({"ids": [id], "properties": ["bodyStructure"]}),
        )
        .await?;
    let part = json!({"emailId": id, "blobId": email["list"][0]["bodyStructure"]["blobId"]});
    let query = with(part.clone(), json!({"timeZone": ZONE}));
    let shown = jmap.call("AgendaInvitation/read", query.clone()).await?["invitation"].take();
    let facts = [
        &shown["state"],
        &shown["event"]["shown"]["start"],
        &shown["conflicts"][0]["title"],
    ];
    assert_eq!(facts, ["pending", "2065-01-01T09:30:00", "Dentist"]);
    jmap.call(
        "AgendaInvitation/apply",
        with(part, json!({"answer": "tentative"})),
    )
    .await?;
    let shown = jmap.call("AgendaInvitation/read", query).await?["invitation"].take();
    assert_eq!(
        [&shown["state"], &shown["participation"]],
        ["applied", "tentative"]
    );
    assert_eq!(
        bob.outline(2065).await?,
        ["01-01T09 Dentist", "01-01T09 Łódź"]
    );
    Ok(())
}
