//! Rooms, shares, the restore of one account, and the list of colleagues.

use anyhow::Result;
use postino_tests::dav::document;
use postino_tests::{ALICE, BOB};

use super::{NINE, Operator, TEN, calendar, counts, rows};

const ROOM: &str = "room@example.org";

pub(super) async fn room(operator: &Operator) -> Result<()> {
    operator
        .run(&format!("account add {ROOM} --room --name Attic"))
        .await?;
    operator.write(
        "room.ics",
        &calendar("", &[("a", NINE), ("clash", NINE), ("b", TEN)]),
    )?;
    let imported = operator
        .fails(
            &format!("calendar import {ROOM} ~/room.ics --into old"),
            "line 12",
        )
        .await?;
    assert_eq!(counts(&imported), ["old|2|0|0|1"]);
    operator.run(&format!("calendar remove {ROOM} old")).await?;
    operator.write("room.ics", &calendar("", &[("later", NINE)]))?;
    operator
        .run(&format!("calendar import {ROOM} ~/room.ics"))
        .await?;
    let recovered = operator
        .fails(&format!("calendar recover {ROOM}"), "Café a")
        .await?;
    assert_eq!(counts(&recovered), ["old|1|0|0|1"]);
    Ok(())
}

pub(super) async fn sharing(operator: &Operator) -> Result<()> {
    operator
        .run(&format!("calendar add {BOB} Trips --color #112233"))
        .await?;
    operator
        .fails(&format!("calendar add {BOB} trips"), "already")
        .await?;
    let (alice, bob) = (operator.site.dav(ALICE), operator.site.dav(BOB));
    let readable = async || {
        let mut found = Vec::new();
        for path in [
            bob.calendar("trips/"),
            bob.calendar("default/"),
            bob.book("default/"),
        ] {
            found.push(
                alice
                    .send("PROPFIND", &path, &[("Depth", "0")], "")
                    .await?
                    .status,
            );
        }
        anyhow::Ok(found)
    };
    operator
        .fails(
            &format!("share add {BOB} {ALICE} --calendar none"),
            "has no calendar",
        )
        .await?;
    operator
        .run(&format!(
            "share add {BOB} {ALICE} --calendar trips --rights read"
        ))
        .await?;
    operator
        .run(&format!("share add {BOB} {ALICE} --address-book default"))
        .await?;
    assert_eq!(
        rows(&operator.run("share list").await?, "calendar address_book"),
        ["null|default", "trips|null"]
    );
    assert_eq!(readable().await?, [207, 404, 207]);
    operator
        .run(&format!("share remove {BOB} {ALICE} --calendar trips"))
        .await?;
    assert_eq!(readable().await?, [404, 404, 207]);
    operator.run(&format!("share remove {BOB} {ALICE}")).await?;
    assert_eq!(readable().await?, [404; 3]);
    Ok(())
}

pub(super) async fn restore(operator: &Operator) -> Result<()> {
    let alice = operator.site.dav(ALICE);
    let (home, name) = (alice.calendar(""), "default-alarm-vevent-date");
    let patch = async |action: &str| {
        let body = format!(
            "<propertyupdate><{action}><prop><C:{name}>mine</C:{name}></prop></{action}></propertyupdate>"
        );
        alice.send("PROPPATCH", &home, &[], &document(&body)).await
    };
    let is_set = async || {
        let found = alice.propfind(&home, "0", &format!("<C:{name}/>")).await?;
        anyhow::Ok(found.to_document().contains("mine"))
    };
    patch("set").await?;
    operator.run("backup create ~/backup").await?;
    patch("remove").await?;
    let cards = alice.list(&alice.book("friends/")).await?;
    operator
        .run(&format!("contacts remove {ALICE} friends"))
        .await?;
    for flag in [" --dry-run", ""] {
        let restored = operator
            .run(&format!("restore ~/backup --account {ALICE}{flag}"))
            .await?;
        assert_eq!(
            counts(&restored),
            ["default|0|0|4|0", "team-days|0|0|510|0", "friends|2|0|0|0"]
        );
        assert_eq!(is_set().await?, flag.is_empty());
    }
    assert_eq!(alice.list(&alice.book("friends/")).await?, cards);
    operator.run(&format!("account remove {ROOM}")).await?;
    let restored = operator
        .run(&format!("restore ~/backup --account {ROOM}"))
        .await?;
    assert_eq!(counts(&restored), ["default|2|0|0|0"]);
    let accounts = rows(
        &operator.run("account list").await?,
        "address name state room",
    );
    assert!(
        accounts.contains(&format!("{ROOM}|Attic|room|true")),
        "{accounts:?}"
    );
    Ok(())
}

pub(super) async fn colleagues(operator: &Operator) -> Result<()> {
    let alice = operator.site.dav(ALICE);
    let directory = alice.book("directory/");
    let before = alice.list(&directory).await?.len();
    operator.run("account disable bob@example.org").await?;
    assert_eq!(alice.list(&directory).await?.len(), before - 1);
    // More than one page.
    let hash = format!("$1$salt${}", ".".repeat(22));
    operator.write(
        "passwd",
        &String::from_iter((0..1000).map(|it| format!("u{it}@example.org:{hash}\n"))),
    )?;
    operator.run("account import ~/passwd").await?;
    assert_eq!(alice.list(&directory).await?.len(), before + 999);
    Ok(())
}
