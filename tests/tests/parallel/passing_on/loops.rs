//! Loops whose copies are counted exactly.

use anyhow::Result;

use super::graph::{Account, Graph, Node, Onward};
use super::journey::Journey;
use super::mail::{Mail, REPUTABLE, STRANGER, places};
use super::site::Site;

const KIM: &str = "kim@example.org";
const LEE: &str = "lee@example.org";
const PAT: &str = "pat@example.org";
const CLUB: &str = "club@example.org";
const SALES: &str = "sales@example.org";

pub(super) async fn run(site: &mut Site) -> Result<()> {
    let graph = Graph::of([
        (KIM, Node::forwarding(Onward::with_copy("k@other.test"))),
        (LEE, Node::forwarding(Onward::only("l@other.test"))),
        (PAT, Node::Account(Account::default())),
        (SALES, Node::alias(&[PAT, "s@other.test"])),
        (CLUB, Node::group(&[PAT, "x@other.test", "y@other.test"])),
        ("k@other.test", Node::back_to(KIM)),
        ("l@other.test", Node::back_to(LEE)),
        ("s@other.test", Node::back_to(SALES)),
        ("x@other.test", Node::back_to(CLUB)),
        ("y@other.test", Node::back_to(CLUB)),
    ]);
    site.build(&graph).await?;
    mail_that_returns_is_kept_or_refused(site, &graph).await?;
    a_forged_field_costs_no_local_copy(site).await?;
    a_looped_recipient_beside_a_good_one_bounces(site).await?;
    members_redirect_to_their_group(site).await?;
    a_circle_of_redirects_loses_nothing(site).await
}

fn mail(recipients: &[&str]) -> Mail {
    Mail::new(STRANGER, recipients).by(REPUTABLE)
}

async fn mail_that_returns_is_kept_or_refused(site: &mut Site, graph: &Graph) -> Result<()> {
    for (to, copies, refusals) in [
        (KIM, "k kim kim", 0),
        (LEE, "l lee", 0),
        (SALES, "pat s", 1),
        (CLUB, "pat x y", 2),
    ] {
        let journey = Journey::of(site, graph, mail(&[to])).await?;
        assert_eq!(places(journey.copies().chain(journey.notices())), copies);
        let statuses = journey.refused().map(|(_, it)| &it.reply.lines[0][..5]);
        assert_eq!(Vec::from_iter(statuses), vec!["5.4.6"; refusals], "{to}");
    }
    Ok(())
}

async fn a_forged_field_costs_no_local_copy(site: &mut Site) -> Result<()> {
    for (to, copies) in [
        (KIM, "kim"),
        (LEE, "lee"),
        (PAT, "pat"),
        (SALES, "pat"),
        (CLUB, "pat"),
    ] {
        let forged = mail(&[to])
            .with_field("Delivered-To", to)
            .with_field("Delivered-To", PAT);
        assert_eq!(site.send(&forged).await?.places(), [copies, ""], "{to}");
    }
    Ok(())
}

async fn a_looped_recipient_beside_a_good_one_bounces(site: &mut Site) -> Result<()> {
    for looped in [SALES, CLUB] {
        let mut copies = site.send(&mail(&[looped])).await?.copies;
        copies.retain(|it| it.folder.is_none());
        let mut back = copies[0].forwarded_to(looped).by(REPUTABLE);
        back.recipients.push(KIM.to_owned());
        let outcome = site.send(&back).await?;
        assert_eq!(outcome.places(), ["k kim", "stranger"], "{looped}");
        let dsn = &outcome.notices[0].text;
        let values = |name| {
            Vec::from_iter(
                dsn.lines()
                    .filter_map(|it| it.strip_prefix::<&str>(name))
                    .map(str::trim),
            )
        };
        assert_eq!(values("Final-Recipient: rfc822;"), [looped], "{dsn}");
        assert_eq!(values("Status:"), ["5.4.6"], "{dsn}");
    }
    Ok(())
}

async fn members_redirect_to_their_group(site: &mut Site) -> Result<()> {
    let desk = "desk@example.org";
    let members = ["a", "b", "c", "d", "e"].map(|it| format!("{it}@example.org"));
    let accounts = members
        .iter()
        .map(|it| (it.as_str(), Node::redirecting(Onward::with_copy(desk))));
    site.build(&Graph::of(
        accounts.chain([(desk, Node::Group(members.to_vec()))]),
    ))
    .await?;
    for to in [desk, &members[0]] {
        assert_eq!(
            site.send(&mail(&[to])).await?.places(),
            ["a b c d e", ""],
            "{to}"
        );
    }
    // The original, and one redirect from each of the others.
    let outcome = site.send(&Mail::new(STRANGER, &members)).await?;
    for member in &members {
        let copies = outcome.copies.iter().filter(|it| it.at == *member);
        assert_eq!(copies.count(), 5, "{outcome:#?}");
    }
    Ok(())
}

async fn a_circle_of_redirects_loses_nothing(site: &mut Site) -> Result<()> {
    let circle = ["r0@example.org", "r1@example.org", "r2@example.org"];
    let account = |n: usize| {
        (
            circle[n],
            Node::redirecting(Onward::only(circle[(n + 1) % 3])),
        )
    };
    site.build(&Graph::of((0..3).map(account))).await?;
    assert_eq!(site.send(&mail(&circle[..1])).await?.places(), ["r2", ""]);
    assert_eq!(site.send(&mail(&circle)).await?.places(), ["r0 r1 r2", ""]);
    let forged = mail(&circle[..1]).with_field("Delivered-To", circle[1]);
    assert_eq!(site.send(&forged).await?.places(), ["r0", ""]);
    Ok(())
}
