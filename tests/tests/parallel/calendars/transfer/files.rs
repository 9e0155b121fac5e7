//! Import, export and recovery.

use anyhow::Result;
use postino_tests::dav::{card, event};
use postino_tests::wait::seconds;
use postino_tests::{ALICE, BOB, program};

use super::{NINE, Operator, TEN, calendar, counts, rows};

pub(super) async fn calendars(operator: &Operator) -> Result<()> {
    let meeting =
        format!("DTSTART:{NINE}\nORGANIZER:mailto:{ALICE}\nATTENDEE;RSVP=TRUE:mailto:{BOB}");
    operator.write("google/meeting.ics", &event("meeting", &meeting))?;
    operator.write(
        "google/main.ics",
        &calendar(ALICE, &[("a", NINE), ("bad", "soon"), ("b", TEN)]),
    )?;
    operator.write("google/._main.ics", "not a calendar")?;
    // More than one batch.
    let uids = Vec::from_iter((0..510).map(|it| it.to_string()));
    let many = Vec::from_iter(uids.iter().map(|it| (it.as_str(), NINE)));
    operator.write("google/team.ics", &calendar("Team Days", &many))?;
    program::python(
        "import shutil, sys; shutil.make_archive(sys.argv[1], 'zip', sys.argv[1])",
        &[&operator.path("google")],
    )
    .await?;
    for path in ["google.zip", "google/main.ics"] {
        operator
            .fails(
                &format!("import {ALICE} ~/{path}"),
                "postino calendar import",
            )
            .await?;
    }
    let first = operator
        .fails(
            &format!("calendar import {ALICE} ~/google.zip"),
            "main.ics, line 12",
        )
        .await?;
    assert_eq!(counts(&first), ["team-days|510|0|0|0", "default|3|0|0|1"]);
    operator.write(
        "google/main.ics",
        &calendar(ALICE, &[("a", TEN), ("bad", NINE), ("b", TEN)]),
    )?;
    let second = operator
        .run(&format!("calendar import {ALICE} ~/google"))
        .await?;
    assert_eq!(counts(&second), ["team-days|0|0|510|0", "default|1|1|2|0"]);

    let all = ["default|||4", "team-days|Team Days||510"];
    operator
        .run(&format!("calendar export {ALICE} ~/out"))
        .await?;
    assert!(
        operator
            .read("out/default.ics")?
            .contains("SUMMARY:Café b\r\n")
    );
    operator
        .run("account add copy@example.org --shared")
        .await?;
    operator
        .run("calendar import copy@example.org ~/out")
        .await?;
    assert_eq!(operator.list("calendar", "copy@example.org").await?, all);

    operator
        .fails(&format!("calendar remove {ALICE} default"), "default")
        .await?;
    operator
        .run(&format!("calendar remove {ALICE} team-days"))
        .await?;
    assert_eq!(operator.list("calendar", ALICE).await?, all[..1]);
    let recovered = operator
        .run(&format!("calendar recover {ALICE} --since 1h"))
        .await?;
    assert_eq!(counts(&recovered), ["Team Days|510|0|0|0"]);
    assert_eq!(operator.list("calendar", ALICE).await?, all);
    Ok(())
}

pub(super) async fn contacts(operator: &Operator) -> Result<()> {
    operator.write(
        "people/outlook.csv",
        "First Name;E-mail Address;Company\r\nBob;bob@a.test;=1+1\r\n",
    )?;
    operator.write("people/phone.vcf", "BEGIN:VCARD\nVERSION:2.1\nN;ENCODING=QUOTED-PRINTABLE;CHARSET=UTF-8:Caf=C3=A9\nEND:VCARD\n")?;
    operator
        .fails(
            &format!("import {ALICE} ~/people/phone.vcf"),
            "postino contacts import",
        )
        .await?;
    std::fs::write(operator.path("polish.csv"), b"Name\r\n\xa3ukasz\r\n")?;
    let polish = format!("contacts import {ALICE} ~/polish.csv --dry-run --encoding windows-1250");
    assert_eq!(counts(&operator.run(&polish).await?), ["default|1|0|0|0"]);
    let import = format!("contacts import {ALICE} ~/people --into Friends");
    assert_eq!(counts(&operator.run(&import).await?), ["friends|2|0|0|0"]);
    assert_eq!(counts(&operator.run(&import).await?), ["friends|0|0|2|0"]);
    for (file, expected) in [("out.csv", "\"'=1+1\""), ("out.vcf", "FN:Café\r\n")] {
        let export = format!("contacts export {ALICE} ~/{file} --from Friends");
        operator.run(&export).await?;
        assert!(operator.read(file)?.contains(expected), "{file}");
        operator.fails(&export, "exists").await?;
    }
    operator
        .run(&format!("contacts remove {ALICE} friends"))
        .await?;
    let kept = operator
        .run(&format!("contacts export {ALICE} ~/deleted --deleted"))
        .await?;
    assert_eq!(kept["items"], 2);
    let listed = operator
        .run(&format!("contacts recover {ALICE} --dry-run"))
        .await?;
    assert!(
        rows(&listed, "from title").contains(&"Friends|Café".to_owned()),
        "{listed}"
    );
    assert_eq!(
        counts(&operator.run(&format!("contacts recover {ALICE}")).await?),
        ["Friends|2|0|0|0"]
    );
    Ok(())
}

pub(super) async fn odd_items(operator: &Operator) -> Result<()> {
    let alice = operator.site.dav(ALICE);
    let path = alice.calendar("default/odd.ics");
    let lines = format!("DTSTART:{NINE}\nX-A;B=Mill Lane\nNewtown\nFreedonia:geo:1,2");
    let written = alice.put(&path, &event("odd", &lines)).await?;
    assert_eq!(written.header("etag"), "");
    let stored = alice.get(&path).await?;
    assert!(stored.contains("Lane^nNewtown^nFreedonia:geo"), "{stored}");

    let photos = [800_000, 2_000_000].map(|bytes| {
        let photo = "AAAA".repeat(bytes / 3);
        let lines = format!("FN:Kim\nPHOTO;ENCODING=b:{photo}");
        card(&bytes.to_string(), &lines)
    });
    operator.write("photos.vcf", &photos.concat())?;
    let import = format!("contacts import {ALICE} ~/photos.vcf --into Photos");
    let result = operator.fails(&import, "1 item was left out").await?;
    assert_eq!(counts(&result), ["photos|2|0|0|0"]);
    let warnings = result["collections"][0]["warnings"].to_string();
    assert_eq!(warnings.matches("photo was left out").count(), 1);
    assert!(warnings.contains("line 7: "), "{warnings}");
    Ok(())
}

pub(super) async fn nothing_was_sent_and_all_is_audited(operator: &Operator) -> Result<()> {
    operator
        .site
        .cluster
        .until_queue_is_empty(seconds(30))
        .await?;
    let accounts = rows(
        &operator.run("account list").await?,
        "address used_messages",
    );
    assert!(accounts.contains(&format!("{BOB}|0")), "{accounts:?}");
    let log = operator.run("audit list").await?.to_string();
    for expected in [
        "ReadAccountObjects",
        "write to collection 1",
        "remove collection",
        "\"recover\"",
    ] {
        assert!(log.contains(expected), "{expected}");
    }
    assert!(!log.contains("Café"));
    Ok(())
}
