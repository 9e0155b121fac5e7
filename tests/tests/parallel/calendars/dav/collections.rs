//! Creating collections, their properties, and bad XML.

use postino_tests::dav::{APPLE, document, event};

use super::*;

pub(super) async fn properties(alice: &Dav) -> Result<()> {
    let path = alice.calendar("t%C3%A2ches/");
    let create = document(
        "<C:mkcalendar><set><prop><displayname>&lt;a&amp;b></displayname>\
         <A:calendar-color>#112233FF</A:calendar-color><x xmlns='urn:x'>1<y k='v'/></x>\
         <C:supported-calendar-component-set><C:comp name='VTODO'/></C:supported-calendar-component-set>\
         </prop></set></C:mkcalendar>",
    );
    for expected in ["201", "405 resource-must-be-null"] {
        assert_eq!(
            outcome(alice, "MKCALENDAR", &path, &[], &create).await?,
            expected
        );
    }
    let put = outcome(alice, "PUT", &format!("{path}a"), &[], &event("a", NOON)).await?;
    assert_eq!(put, "403 supported-calendar-component");

    let patch = async |changes: &str| {
        let body = document(&format!("<propertyupdate>{changes}</propertyupdate>"));
        let outcome = outcome(alice, "PROPPATCH", &path, &[], &body).await?;
        let all = alice.multistatus("PROPFIND", &path, "0", "<propfind><allprop/></propfind>");
        anyhow::Ok((outcome, all.await?))
    };
    let (refused, all) =
        patch("<set><prop><displayname>New</displayname><getetag/></prop></set>").await?;
    assert_eq!(refused, "207 cannot-modify-protected-property");
    assert_eq!(value(&all, (DAV, "displayname"))?, "<a&b>");
    assert_eq!(value(&all, (APPLE, "calendar-color"))?, "#112233FF");
    assert_eq!(
        all.find(("urn:x", "y")).and_then(|it| it.attribute("k")),
        Some("v")
    );
    let changes = "<set><prop><A:calendar-order>3</A:calendar-order></prop></set>\
        <remove><prop><x xmlns='urn:x'/></prop></remove>";
    let (_, all) = patch(changes).await?;
    assert_eq!(value(&all, (APPLE, "calendar-order"))?, "3");
    assert_eq!(all.find(("urn:x", "x")), None);

    let book = document(
        "<mkcol><set><prop><resourcetype><collection/><CR:addressbook/></resourcetype></prop></set></mkcol>",
    );
    for (path, expected) in [
        (alice.book("work/"), "201"),
        (
            alice.book("work/inner/"),
            "403 addressbook-collection-location-ok",
        ),
        (alice.calendar("work/"), "403 valid-resourcetype"),
    ] {
        assert_eq!(outcome(alice, "MKCOL", &path, &[], &book).await?, expected);
    }
    for (path, expected) in [
        (&path, "204"),
        (&path, "404"),
        (&alice.book("default/"), "403 need-privileges"),
    ] {
        assert_eq!(outcome(alice, "DELETE", path, &[], "").await?, expected);
    }
    Ok(())
}

pub(super) async fn bad_requests(alice: &Dav) -> Result<()> {
    let home = alice.calendar("");
    let many = format!("<propfind><prop>{}</prop></propfind>", "<a/>".repeat(201));
    for (body, cause) in [
        (
            "<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>".to_owned(),
            "DOCTYPE",
        ),
        ("<a>".repeat(100_000), "32 levels"),
        (document(&many), "200 properties"),
        (document("<propfind>"), "not well-formed"),
    ] {
        let reply = alice.send("PROPFIND", &home, &[], &body).await?;
        assert!(
            reply.status == 400 && reply.text().contains(cause),
            "{}",
            reply.text()
        );
    }
    for (header, expected) in [
        (("Content-Length", "16777217"), "413"),
        (("Depth", "infinity"), "403 propfind-finite-depth"),
    ] {
        assert_eq!(
            outcome(alice, "PROPFIND", &home, &[header], "").await?,
            expected
        );
    }
    assert_eq!(
        outcome(alice, "REPORT", &home, &[], "<a/>").await?,
        "403 supported-report"
    );
    Ok(())
}
