//! DSNs for doubtful senders, and the forwarding of junk, with and without `inbound.strict_forwarding`.

use anyhow::{Context, Result};
use postino_proto::store::v1::{ChangeSendersRequest, SenderEntry, SenderList};
use postino_tests::store;
use postino_types::QueueId;

use super::graph::{Account, DEAD, Graph, Node, Onward};
use super::journey::Journey;
use super::mail::{BODY, Mail, NAMELESS, REPUTABLE, STRANGER, fields, places};
use super::site::Site;

const FORGED: &str = "victim@fail.test";
const DOUBTFUL: &str = "doubtful@softfail.test";
const FRIEND: &str = "friend@pass.test";

/// Each leads only to [`DEAD`].
const BROKEN: [&str; 4] = [
    "alias@example.org",
    "forward@example.org",
    "group@example.org",
    "redirect@example.org",
];
const KEEPER: &str = "keeper@example.org";
const MEMBER: &str = "member@example.org";
const TEAM: &str = "team@example.org";
const HOME: &str = "home@other.test";

pub(super) async fn run(site: &mut Site) -> Result<()> {
    let graph = Graph::of([
        (BROKEN[0], Node::alias(&[DEAD])),
        (BROKEN[1], Node::forwarding(Onward::only(DEAD))),
        (BROKEN[2], Node::group(&[DEAD])),
        (BROKEN[3], Node::redirecting(Onward::only(DEAD))),
        (KEEPER, Node::forwarding(Onward::with_copy(HOME))),
        (MEMBER, Node::Account(Account::default())),
        (TEAM, Node::group(&[MEMBER, HOME])),
        (HOME, Node::back_to(KEEPER)),
    ]);
    site.build(&graph).await?;
    // An account keeps what cannot bounce.
    for (to, copies) in BROKEN
        .into_iter()
        .zip(["dead", "dead forward", "dead", "dead redirect"])
    {
        nothing_returns_to_a_forged_sender(site, to, copies).await?;
        assert!(!dsn(site, DOUBTFUL, to).await?.contains(BODY), "{to}");
        assert!(dsn(site, STRANGER, to).await?.contains(BODY), "{to}");
    }
    junk_leaves_only_if_nobody_keeps_it(site).await?;
    an_allowed_authors_junk_is_forwarded(site).await?;
    without_the_setting_only_loops_are_stopped(site, &graph).await
}

/// The one DSN for a message to a broken address.
async fn dsn(site: &mut Site, sender: &str, to: &str) -> Result<String> {
    let mut outcome = site.send(&Mail::new(sender, &[to]).by(REPUTABLE)).await?;
    assert_eq!(
        Vec::from_iter(outcome.notices.iter().map(|it| &it.at)),
        [sender],
        "{to}"
    );
    let dsn = outcome.notices.remove(0);
    assert!(
        dsn.is_dsn() && dsn.text.contains("\nSubject: Hello"),
        "{}",
        dsn.text
    );
    Ok(dsn.text)
}

/// The trace of a message, and of each message that a group or a redirect has made of it.
async fn trace(site: &Site, id: &str) -> Result<String> {
    let (mut text, mut shown) = (id.to_owned(), Vec::new());
    loop {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric());
        let mut ids = words.filter_map(|it| it.parse::<QueueId>().ok());
        let Some(id) = ids.find(|it| !shown.contains(it)) else {
            return Ok(text);
        };
        let output = site.cluster.command(&["trace", &id.to_string()]).await?;
        text = text + "\n" + &output.success()?;
        shown.push(id);
    }
}

async fn junk(site: &mut Site, sender: &str, to: &str) -> Result<[String; 2]> {
    Ok(site
        .send(&Mail::new(sender, &[to]).by(NAMELESS))
        .await?
        .places())
}

async fn nothing_returns_to_a_forged_sender(site: &mut Site, to: &str, copies: &str) -> Result<()> {
    let outcome = site.send(&Mail::new(FORGED, &[to]).by(REPUTABLE)).await?;
    assert_eq!(outcome.places(), [copies, ""], "{to}");
    let id = outcome.reply.queue_id().context("a queue id")?;
    let trace = trace(site, id).await?;
    assert!(trace.contains("DSN withheld"), "{trace}");
    let return_path = &outcome
        .copies
        .iter()
        .find(|it| it.at == DEAD)
        .context("a copy")?
        .sender;
    assert!(return_path.ends_with("@example.org"), "{outcome:?}");
    let bounce = site.send(&Mail::new("", &[return_path])).await?;
    assert!(
        bounce.copies.iter().all(|it| it.at.ends_with(".invalid")),
        "{bounce:?}"
    );
    Ok(())
}

async fn junk_leaves_only_if_nobody_keeps_it(site: &mut Site) -> Result<()> {
    for (to, copies) in [
        (KEEPER, "keeper/Junk"),
        (TEAM, "member/Junk"),
        (BROKEN[0], "dead"),
        (BROKEN[1], "dead forward/Junk"),
        (BROKEN[2], "dead"),
        (BROKEN[3], "redirect/Junk"),
    ] {
        assert_eq!(junk(site, FORGED, to).await?, [copies, ""], "{to}");
    }
    assert_eq!(junk(site, STRANGER, BROKEN[1]).await?, ["dead", "stranger"]);
    Ok(())
}

async fn an_allowed_authors_junk_is_forwarded(site: &mut Site) -> Result<()> {
    assert_eq!(junk(site, FRIEND, KEEPER).await?, ["keeper/Junk", ""]);
    let (store, account) = store::connect(&site.cluster, KEEPER).await?;
    let allowed = |sender: &str| SenderEntry {
        sender: sender.to_owned(),
        list: SenderList::Allow.into(),
    };
    let request = ChangeSendersRequest {
        account: Some(account),
        changes: [FRIEND, FORGED].map(allowed).into(),
    };
    store.change_senders(request).await?;
    assert_eq!(junk(site, FRIEND, KEEPER).await?, ["home keeper", ""]);
    assert_eq!(junk(site, FORGED, KEEPER).await?, ["keeper/Junk", ""]);
    Ok(())
}

async fn without_the_setting_only_loops_are_stopped(site: &mut Site, graph: &Graph) -> Result<()> {
    let variable = "POSTINO__INBOUND__STRICT_FORWARDING";
    site.cluster.kill("ingress-1").await?;
    site.cluster
        .start_replacing("ingress-1", variable, &[&format!("{variable}=off")])
        .await?;
    for to in BROKEN {
        assert!(dsn(site, FORGED, to).await?.contains(BODY), "{to}");
    }
    assert!(dsn(site, DOUBTFUL, BROKEN[0]).await?.contains(BODY));
    assert_eq!(junk(site, FORGED, BROKEN[0]).await?, ["dead", "victim"]);
    assert_eq!(junk(site, FORGED, KEEPER).await?, ["home keeper/Junk", ""]);
    assert_eq!(junk(site, FORGED, TEAM).await?, ["home member/Junk", ""]);

    // Delivered-To is neither obeyed nor written.
    let mail = Mail::new(STRANGER, &[KEEPER]).with_field("Delivered-To", KEEPER);
    let journey = Journey::of(site, graph, mail).await?;
    assert_eq!(places(journey.copies()), "home keeper keeper");
    let (returned, _) = &journey.0[1];
    assert_eq!(fields(&returned.text, "Delivered-To"), [KEEPER]);
    Ok(())
}
