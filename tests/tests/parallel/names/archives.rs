//! `account create-archive`.

use super::*;

pub(super) async fn add(cluster: &Cluster) -> Result<()> {
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    for imap in [&mut alice, &mut bob] {
        imap.ok("DELETE Archive").await?;
        imap.ok("UNSUBSCRIBE Archive").await?;
    }
    bob.ok("CREATE Archives").await?;
    for (flags, expected) in [
        ("--all --use-existing --dry-run", ["created", "assigned"]),
        ("--all", ["created", "skipped"]),
        ("--all --use-existing", ["present", "assigned"]),
    ] {
        let rows = result(cluster, &format!("account create-archive {flags}")).await?;
        assert_eq!([&rows[0]["address"], &rows[1]["address"]], [ALICE, BOB]);
        assert_eq!([&rows[0]["result"], &rows[1]["result"]], expected);
    }
    alice.ok("CREATE Archive").await?;
    for (imap, name) in [(&mut alice, "Archive"), (&mut bob, "Archives")] {
        let listed = imap.ok("LIST \"\" Arch* RETURN (SUBSCRIBED)").await?;
        let line = format!("\\Archive \\Subscribed) \"/\" {name}");
        assert!(listed.untagged.len() == 1 && listed.find(&line).is_some());
    }
    Ok(())
}
