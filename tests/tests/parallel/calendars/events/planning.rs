//! Conflicts of a series, refusals, undoing a move, and the busy times of groups.

use super::*;

const ROOM: &str = "room@example.org";

/// Waits until a member of each occurrence in the year has these values.
async fn lists(view: &View, year: u32, pointer: &str, expected: Value) -> Result<()> {
    let matches = async || {
        let all = view.year(year).await.ok()?;
        let found = Value::from_iter(all.iter().map(|it| it.pointer(pointer).cloned()));
        (found == expected).then_some(())
    };
    until(&format!("{pointer} {expected}"), seconds(60), matches).await?;
    Ok(())
}

async fn is_accepted_by(view: &View, occurrence: &Value, at: usize) -> Result<()> {
    let accepted = async || {
        let event = view.read(occurrence).await.ok()?;
        (event["attendees"][at]["participation"] == "accepted").then_some(())
    };
    until("the acceptance", seconds(60), accepted).await?;
    Ok(())
}

pub(super) async fn a_room_is_taken_on_one_date(alice: &View, bob: &View) -> Result<()> {
    let room = json!({"email": ROOM, "isRoom": true});
    // An event that is marked as free occupies a room too.
    let rival = json!({"attendees": [room], "isFree": true});
    alice.create("2066-02-08", rival).await?;
    is_accepted_by(alice, &alice.year(2066).await?[0], 0).await?;
    let rule = "FREQ=WEEKLY;COUNT=7";
    let changes = json!({
        "start": "2066-01-04T09:00:00", "end": "2066-01-04T10:00:00", "timeZone": ZONE, "rule": rule,
    });
    let query =
        json!({"emails": [ROOM, BOB, "guest@far.test"], "timeZone": ZONE, "changes": changes});
    let found = alice.jmap.call("AgendaEvent/conflicts", query).await?;
    let (taken, free) = (
        json!({"count": 1, "starts": ["2066-02-08T09:00:00"]}),
        json!({"count": 0, "starts": []}),
    );
    assert_eq!(found["list"], json!([taken, free, null]));

    let team = alice.new_calendar("Weekly").await?;
    let attendees = json!([{"email": BOB}, room]);
    team.create("2066-01-04", json!({"rule": rule, "attendees": attendees}))
        .await?;
    let refused = json!([null, null, null, null, null, ROOM, null]);
    for view in [&team, bob] {
        lists(view, 2066, "/declinedRoom/email", refused.clone()).await?;
    }
    let declined = json!({"answer": "declined"});
    let answer = target(&bob.year(2066).await?[1], "this", declined);
    bob.jmap.call("AgendaEvent/answer", answer).await?;
    lists(&team, 2066, "/declinedGuests", json!([0, 1, 0, 0, 0, 0, 0])).await?;
    assert_eq!(bob.year(2066).await?[1]["declinedGuests"], 0);

    let dates = team.year(2066).await?;
    let query = json!({
        "id": dates[2]["id"], "recurrenceId": dates[2]["recurrenceId"], "scope": "following",
        "emails": [ROOM], "timeZone": ZONE, "changes": {},
    });
    let found = alice
        .jmap
        .call("AgendaEvent/conflicts", query.clone())
        .await?;
    assert_eq!(
        json!([found["checked"], found["list"]]),
        json!([5, [taken]])
    );
    let sixth = target(&dates[5], "this", json!({}));
    alice.jmap.call("AgendaEvent/destroy", sixth).await?;
    let found = alice.jmap.call("AgendaEvent/conflicts", query).await?;
    assert_eq!(json!([found["checked"], found["list"]]), json!([4, [free]]));
    Ok(())
}

async fn drag(view: &View, occurrence: &Value, scope: &str) -> Result<Value> {
    let day = text(&occurrence["start"])?[..10].to_owned();
    let (start, end) = (format!("{day}T14:00:00"), format!("{day}T16:00:00"));
    let to = json!({"start": start, "end": end, "timeZone": ZONE});
    let change = target(occurrence, scope, to);
    Ok(view.jmap.call("AgendaEvent/move", change).await?["undo"].take())
}

pub(super) async fn a_move_is_undone(alice: &View, bob: &View) -> Result<()> {
    let attendees = json!([{"email": BOB}, {"email": ROOM, "isRoom": true}]);
    let series = json!({"rule": "FREQ=DAILY;COUNT=3", "attendees": attendees});
    alice.create("2067-01-01", series).await?;
    let ends = |hours: [u32; 3]| {
        let days = (1..).zip(hours);
        Value::from_iter(days.map(|(day, hour)| format!("2067-01-0{day}T{hour}:00:00")))
    };
    for (scope, moved) in [
        ("this", [10, 16, 10]),
        ("all", [16, 16, 16]),
        ("following", [10, 16, 16]),
    ] {
        let undo = drag(alice, &alice.year(2067).await?[1], scope).await?;
        lists(bob, 2067, "/end", ends(moved)).await?;
        // The room's answer does not prevent the undo.
        is_accepted_by(alice, &alice.year(2067).await?[1], 1).await?;
        alice.jmap.call("AgendaEvent/undo", undo).await?;
        for view in [alice, bob] {
            lists(view, 2067, "/end", ends([10; 3])).await?;
        }
        is_accepted_by(alice, &alice.year(2067).await?[1], 1).await?;
    }

    alice.create("2067-02-01", json!({})).await?;
    for at in [0, 3] {
        let undo = drag(alice, &alice.year(2067).await?[at], "all").await?;
        assert!(
            bob.jmap
                .call("AgendaEvent/undo", undo.clone())
                .await
                .is_err()
        );
        let later = retitle(&alice.year(2067).await?[at], "all", "later");
        alice.jmap.call("AgendaEvent/update", later).await?;
        let refusal = alice.jmap.error("AgendaEvent/undo", undo).await?;
        assert_eq!(refusal, "stateMismatch");
        assert!(alice.outline(2067).await?[at].ends_with("T14 later"));
    }
    Ok(())
}

pub(super) async fn a_group_has_its_members_times(
    site: &Site,
    alice: &View,
    bob: &View,
) -> Result<()> {
    // sister.test is in the users' organisation, and abroad.test in another.
    for command in [
        "domain add sister.test",
        "domain add abroad.test",
        "organisation add home example.org sister.test",
        "organisation add abroad abroad.test",
        "account add near@sister.test --room",
        "account add far@abroad.test --room",
        "share add far@abroad.test alice@example.org --rights write",
        "group add foreign@abroad.test bob@example.org near@sister.test --senders anyone",
        "group add closed@example.org bob@example.org near@sister.test room@example.org --senders members",
        "group add inner@sister.test bob@example.org far@abroad.test",
        "group add behind@example.org closed@example.org foreign@abroad.test near@sister.test",
        "group add pair@example.org alice@example.org bob@example.org",
        "group add outer@example.org inner@sister.test near@sister.test guest@far.test",
    ] {
        site.run(&Vec::from_iter(command.split(' '))).await?;
    }
    bob.create("2068-01-01", json!({})).await?;
    // Alice may see this booking, but not that the room is in a group.
    let booking = event("abroad", "DTSTART:20680101T200000Z\nDURATION:PT1H");
    let (dav, path) = (
        site.dav(ALICE),
        "/dav/calendars/far@abroad.test/default/abroad.ics",
    );
    let booked = async || dav.put(path, &booking).await.ok();
    until("the share", seconds(30), booked).await?;

    let busy = json!([{"start": "2068-01-01T09:00:00", "end": "2068-01-01T10:00:00"}]);
    let hidden = &Value::Null;
    for (group, for_alice, for_bob) in [
        ("outer@example.org", &busy, hidden),
        ("closed@example.org", hidden, &busy),
        ("behind@example.org", hidden, &busy),
        ("foreign@abroad.test", hidden, hidden),
        // These have one colleague besides the user.
        ("inner@sister.test", hidden, hidden),
        ("pair@example.org", hidden, hidden),
    ] {
        let query = json!({
            "start": "2068-01-01T00:00:00", "end": "2068-01-02T00:00:00", "timeZone": ZONE,
            "emails": [group],
        });
        for (view, busy) in [(alice, for_alice), (bob, for_bob)] {
            let found = view.jmap.call("Agenda/freeBusy", query.clone()).await?;
            let expected = json!([{"email": group, "name": "", "isRoom": false, "busy": busy}]);
            assert_eq!(found["list"], expected);
        }
    }
    Ok(())
}
