//! The store's collections: pages, rights, quota, moves, recovery, backups and encryption.

mod user;

use std::fs;

use anyhow::Result;
use postino_proto::collections::{
    DEFAULT_ADDRESS_BOOK as BOOK, DEFAULT_CALENDAR as CALENDAR, MAX_OBJECT_SIZE,
};
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::collection_refusal::Reason;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{ChangeCollectionsRequest, ObjectKeys, ObjectPeriod};
use postino_tests::dav::{Site, event};
use postino_tests::imap::Imap;
use postino_tests::replicas::agree;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

use user::{User, create, delete, put};

#[tokio::test]
async fn collections_are_shared_moved_recovered_and_restored() -> Result<()> {
    let site = Site::start_with(Cluster::builder().without_quota_warnings()).await?;
    let (alice, bob) = (User::at(&site, ALICE).await?, User::at(&site, BOB).await?);
    quota(&site, &alice).await?;
    let work = pages(&alice).await?;
    let delegate = rights(&site, &alice, &bob, work).await?;
    account_move(&site, &alice, &delegate).await?;
    recovery(&alice, work).await?;
    assert!(delegate.list().await?.collections.is_empty());
    agree(&site.cluster, "store-1").await?;
    old_access_class(&site, &bob).await?;
    restore(&site, &alice, &bob).await
}

/// Release 0.2.0 stored such an event with a public summary.
async fn old_access_class(site: &Site, owner: &User) -> Result<()> {
    let old = owner.make([create("old")]).await?.id;
    let mut change = put(old, "apple", 1);
    if let Change::Put(put) = &mut change {
        let lines = "DTSTART:20300304T120000Z\nSUMMARY:Secret\nX-CALENDARSERVER-ACCESS:PRIVATE";
        put.data = event("apple", lines).into();
    }
    owner.make([change]).await?;
    owner.share(old, ALICE, "write").await?;
    let (delegate, folder) = (site.dav(ALICE), site.dav(BOB).calendar("old/"));
    let (path, other) = (format!("{folder}apple"), format!("{folder}other"));
    let seen = until("the share", seconds(60), async || {
        delegate.get(&path).await.ok()
    })
    .await?;
    for text in [&seen, &delegate.get(&folder).await?] {
        assert!(
            text.contains("UID:apple") && !text.contains("Secret"),
            "{text}"
        );
    }
    assert_eq!(delegate.send("PUT", &path, &[], &seen).await?.status, 403);
    for method in ["MOVE", "DELETE"] {
        let headers = [("Destination", other.as_str())];
        assert_eq!(
            delegate.send(method, &path, &headers, "").await?.status,
            403
        );
    }
    assert!(site.dav(BOB).get(&path).await?.contains("Secret"));
    Ok(())
}

async fn quota(site: &Site, alice: &User) -> Result<()> {
    alice
        .make([put(BOOK, "a", 4096), put(BOOK, "b", 4096)])
        .await?;
    site.run(&["account", "quota", ALICE, "4KiB"]).await?;
    assert_eq!(
        alice.refusal(put(BOOK, "c", 1)).await?,
        Some(Reason::OverQuota)
    );
    alice.make([put(BOOK, "a", 2048)]).await?;
    alice.make([delete(BOOK, "b")]).await?;
    let mut imap = Imap::login(site.cluster.imap()?, ALICE, PASSWORD).await?;
    let shown = imap.ok("GETQUOTAROOT INBOX").await?;
    assert!(shown.find("STORAGE 2 4").is_some(), "{shown:?}");
    site.run(&["account", "quota", ALICE, "none"]).await?;
    assert_eq!(
        alice.refusal(put(BOOK, "c", MAX_OBJECT_SIZE + 1)).await?,
        Some(Reason::TooLarge)
    );
    assert_eq!(
        alice.refusal(put(BOOK, &"c".repeat(256), 1)).await?,
        Some(Reason::Invalid)
    );
    Ok(())
}

/// Returns a calendar with 603 objects.
async fn pages(alice: &User) -> Result<u64> {
    let work = alice.make([create("work")]).await?.id;
    for (name, times) in [("x", -200..0), ("y", 0..200), ("z", 200..400)] {
        let small = times.map(|time| put(work, &time.to_string(), 20));
        alice
            .make(small.chain([put(work, name, MAX_OBJECT_SIZE)]))
            .await?;
    }
    let all = alice.read(work, None).await?;
    assert_eq!(all.len(), 603);
    let uids = ObjectKeys {
        keys: all.iter().map(|it| it.name.clone()).collect(),
    };
    assert!(alice.read(0, Some(Select::Uids(uids))).await? == all);
    assert!(
        alice
            .read(work, Some(Select::ChangedSince(all[9].version)))
            .await?
            == all[10..]
    );
    let found = alice
        .read(
            work,
            Some(Select::Period(ObjectPeriod { start: -1, end: 1 })),
        )
        .await?;
    assert_eq!(
        Vec::from_iter(found.iter().map(|it| &it.name)),
        ["-1", "x", "0", "1", "y", "z"]
    );
    Ok(work)
}

/// Returns Bob as a delegate who may change `work`.
async fn rights(site: &Site, alice: &User, bob: &User, work: u64) -> Result<User> {
    alice.share(work, BOB, "read").await?;
    let shares = bob.store.shared_with(bob.account.account).await?;
    let owner = &shares.owners[0];
    assert_eq!(
        (owner.account, owner.collections),
        (None, Some(alice.account))
    );
    let mut imap = Imap::login(site.cluster.imap()?, BOB, PASSWORD).await?;
    assert!(imap.ok("LIST \"\" *").await?.find("alice").is_none());
    let session = site.jmap(BOB).await?.session;
    let accounts = session["accounts"].as_object().into_iter().flatten();
    let with_mail = accounts
        .filter(|(_, it)| it["accountCapabilities"]["urn:ietf:params:jmap:mail"].is_object());
    assert_eq!(with_mail.count(), 1, "{session}");

    let delegate = User {
        principals: owner.principals.clone(),
        ..alice.clone()
    };
    let listed = delegate.list().await?;
    assert_eq!(
        (
            listed.collections.len(),
            listed.collections[0].id,
            listed.used
        ),
        (1, work, 0)
    );
    alice.make([put(CALENDAR, "7", 1)]).await?;
    let uid = Select::Uids(ObjectKeys {
        keys: vec!["7".into()],
    });
    assert_eq!(delegate.read(0, Some(uid)).await?.len(), 1);
    for (outcome, text) in [
        (
            delegate.read(CALENDAR, None).await.map(drop),
            "no such collection",
        ),
        (delegate.share(work, BOB, "full").await, "permission denied"),
        (alice.share(0, BOB, "read").await, "no such collection"),
        (alice.share(3, BOB, "read").await, "cannot be shared"),
    ] {
        assert!(format!("{outcome:?}").contains(text), "{outcome:?}");
    }
    assert_eq!(
        delegate.refusal(put(work, "7", 1)).await?,
        Some(Reason::Forbidden)
    );
    alice.share(work, BOB, "").await?;
    assert!(
        bob.store
            .shared_with(bob.account.account)
            .await?
            .owners
            .is_empty()
    );
    alice.share(work, BOB, "write").await?;
    delegate.make([put(work, "7", 1)]).await?;
    Ok(delegate)
}

async fn account_move(site: &Site, alice: &User, delegate: &User) -> Result<()> {
    let request = ChangeCollectionsRequest {
        request_id: "once".into(),
        ..alice.request([create("trips")])
    };
    let state = async || -> Result<_> {
        let answer = alice.store.change_collections(request.clone()).await?;
        Ok((
            answer,
            alice.list().await?,
            delegate.list().await?,
            alice.deleted().await?,
        ))
    };
    let (before, objects) = (state().await?, alice.everything().await?);
    let other = (3 - alice.account.shard).to_string();
    site.run(&["account", "move", ALICE, "--to", &other, "--wait"])
        .await?;
    assert_eq!(state().await?, before);
    assert!(alice.everything().await? == objects);
    Ok(())
}

async fn recovery(alice: &User, work: u64) -> Result<()> {
    let contents = async || -> Result<_> {
        let mut all = Vec::from_iter(
            alice
                .everything()
                .await?
                .into_iter()
                .map(|it| (it.id, it.name, it.data)),
        );
        all.sort();
        Ok((all, alice.list().await?.used))
    };
    alice
        .make([Change::Recover(alice.deleted().await?.0[0].key)])
        .await?;
    let before = contents().await?;
    alice.make([Change::Remove(work)]).await?;
    assert_eq!(alice.list().await?.used, 2048 + 4096 + 1);
    while let (page, 1..) = alice.deleted().await? {
        alice
            .make(page.iter().map(|it| Change::Recover(it.key)))
            .await?;
    }
    assert!(contents().await? == before);
    Ok(())
}

/// Writes an object, and tells whether a store's files show its name, UID or data.
async fn leaves_plaintext(site: &Site, user: &User) -> Result<bool> {
    const MARKER: &str = "dentist-on-friday";
    user.make([put(CALENDAR, MARKER, 100)]).await?;
    let leader = site.cluster.leader(user.account.shard).await?;
    let files = fs::read_dir(site.cluster.path().join(leader).join("store/db"))?.flatten();
    let logs = files
        .map(|it| it.path())
        .filter(|it| it.extension().is_some_and(|it| it == "log"));
    Ok(logs
        .flat_map(fs::read)
        .any(|it| String::from_utf8_lossy(&it).contains(MARKER)))
}

/// Restores into an encrypted cluster without recovery. Bob has no rows in the backup.
async fn restore(site: &Site, alice: &User, bob: &User) -> Result<()> {
    site.run(&["hold", "add", ALICE, "--reason", "Case 17"])
        .await?;
    alice.make([delete(BOOK, "b"), put(BOOK, "a", 1)]).await?;
    let (recoverable, kept) = alice.deleted().await?;
    assert_eq!((recoverable.len(), kept), (1, 2));
    site.run(&["organisation", "add", "acme", "example.org"])
        .await?;
    let [backup, key] = ["backup", "key"].map(|name| site.cluster.path().join(name));
    site.run(&["backup", "create", &backup.to_string_lossy()])
        .await?;
    let saved = alice.everything().await?;
    assert!(leaves_plaintext(site, bob).await?);
    let lost = [
        alice.make([put(CALENDAR, "late", 1)]).await?,
        bob.make([put(CALENDAR, "late", 1)]).await?,
    ];

    fs::write(&key, format!("{}=\n", "A".repeat(43)))?;
    let builder = Cluster::builder()
        .restore(&backup)
        .set("encryption.key_file", key.display())
        .set("recovery.period", "0s");
    let site = Site::start_with(builder).await?;
    let (alice, bob) = (User::at(&site, ALICE).await?, User::at(&site, BOB).await?);
    assert!(site.run(&["organisation", "list"]).await?.contains("acme"));
    assert!(alice.everything().await? == saved);
    for (user, lost) in [&alice, &bob].into_iter().zip(lost) {
        assert!(user.make([put(CALENDAR, "new", 1)]).await?.id > lost.id);
        for collection in user.list().await?.collections {
            assert!(
                lost.version < collection.floor && collection.floor <= collection.version,
                "{collection:?}"
            );
        }
    }
    assert!(!leaves_plaintext(&site, &bob).await?);
    assert_eq!(alice.deleted().await?, (Vec::new(), 2));
    assert_eq!(
        alice.refusal(Change::Recover(recoverable[0].key)).await?,
        Some(Reason::NotFound)
    );
    site.run(&["hold", "lift", ALICE]).await?;
    site.run(&["retention", "resume"]).await?;
    let is_erased = async || (alice.deleted().await.ok()?.1 == 0).then_some(());
    until("the held objects expire", seconds(60), is_erased).await
}
