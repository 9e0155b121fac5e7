//! From the host name to the collections; principals and the directory.

use postino_tests::dav::{CALDAV, CALENDARSERVER, CARDDAV, card};
use postino_tests::jmap::http;
use postino_tests::wait::{seconds, until};

use super::*;

pub(super) async fn homes(alice: &Dav) -> Result<()> {
    for path in ["/.well-known/caldav", "/.well-known/carddav"] {
        let reply = http(alice.server, "PROPFIND", path, &[], b"").await?;
        assert_eq!((reply.status, reply.header("location")), (307, "/dav/"));
    }
    let autoconfig = alice
        .get("/mail/config-v1.1.xml?emailaddress=a@example.org")
        .await?;
    assert!(value(&Element::parse(autoconfig.as_bytes())?, ("", "serverURL"))?.ends_with("/dav/"));
    let options = alice.send("OPTIONS", "/dav/", &[], "").await?;
    assert!(options.header("dav").contains("calendar-auto-schedule"));
    assert_eq!(options.header("access-control-allow-origin"), "");

    let root = alice
        .propfind("/dav/", "0", "<current-user-principal/>")
        .await?;
    let wanted = "<C:calendar-home-set/><CR:addressbook-home-set/><C:calendar-user-address-set/>";
    let principal = alice
        .propfind(value(&root, (DAV, "current-user-principal"))?, "0", wanted)
        .await?;
    assert_eq!(
        value(&principal, (CALDAV, "calendar-user-address-set"))?,
        "mailto:alice@example.org"
    );
    let calendars = alice
        .list(value(&principal, (CALDAV, "calendar-home-set"))?)
        .await?;
    assert_eq!(
        calendars,
        ["default/", "inbox/", "outbox/"].map(|it| alice.calendar(it))
    );
    let books = alice
        .list(value(&principal, (CARDDAV, "addressbook-home-set"))?)
        .await?;
    assert_eq!(books, ["default/", "directory/"].map(|it| alice.book(it)));

    let expand = "<expand-property><property name='owner'><property name='displayname'/></property></expand-property>";
    assert_eq!(
        value(
            &alice.report(&calendars[0], expand).await?,
            (DAV, "displayname")
        )?,
        ALICE
    );
    Ok(())
}

pub(super) async fn colleagues(site: &Site, alice: &Dav) -> Result<()> {
    let directory = alice.book("directory/");
    let ctag = async || {
        let found = alice
            .propfind(&directory, "0", "<CS:getctag/>")
            .await
            .ok()?;
        Some(found.find((CALENDARSERVER, "getctag"))?.text().to_owned())
    };
    let before = ctag().await.context("a ctag")?;
    site.run(&["domain", "add", "other.test"]).await?;
    for room in ["room@other.test", "room@example.org"] {
        site.run(&["account", "add", room, "--room"]).await?;
    }
    until("a new ctag", seconds(30), async || {
        ctag().await.filter(|it| *it != before)
    })
    .await?;
    let cards = alice.list(&directory).await?;
    assert_eq!(
        cards,
        ["alice", "bob", "room"].map(|it| format!("{directory}{it}@example.org.vcf"))
    );
    assert!(alice.get(&cards[1]).await?.contains(":bob@example.org\r\n"));
    for method in ["PUT", "DELETE"] {
        assert_eq!(
            outcome(alice, method, &cards[1], &[], &card("b", "FN:B")).await?,
            "403 need-privileges"
        );
    }

    let search = "<principal-property-search><property-search><prop><CS:email-address-set/></prop>\
        <match>ROOM</match></property-search><prop><C:calendar-user-type/></prop></principal-property-search>";
    let found = alice.report("/dav/principals/", search).await?;
    assert_eq!(names(&found), ["room@example.org"]);
    assert_eq!(value(&found, (CALDAV, "calendar-user-type"))?, "ROOM");
    for (address, status) in [
        ("room%40example.org", "207"),
        ("room@other.test", "404"),
        ("x", "404"),
    ] {
        let path = format!("/dav/principals/{address}/");
        assert_eq!(outcome(alice, "PROPFIND", &path, &[], "").await?, status);
    }
    Ok(())
}
