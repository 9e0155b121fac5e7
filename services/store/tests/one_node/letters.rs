//! Letters: accepted, filed, read, settled.

use crate::node::{DEADLINE, Node, RETURN_PATH, email, envelope, message, mint, now_ms};
use postino_config::ByteSize;
use postino_proto::admin::v1::{
    AddAccountRequest, CredentialCost, GetCredentialCostRequest, ListQueueRequest,
    RemoveAccountRequest, RemoveLettersRequest, RemoveLettersResponse, RetryQueueRequest,
    TraceLetterRequest,
};
use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::*;
use postino_proto::{Fault, FaultKind, uid_set};
use prost::Message;
use tonic::Code;

const INBOX: u64 = 1;

fn kind(status: &tonic::Status) -> Option<FaultKind> {
    Fault::of(status).map(|fault| fault.kind)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_letter_is_accepted_filed_and_read() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let alice = node.account("alice@example.org").await;
    let bob = node.account("bob@example.org").await;
    assert_ne!(alice.shard, bob.shard);

    // Small ones go inline, large ones in chunks; both come back octet by octet.
    for (count, size) in [(1, 0), (2, 5_000), (3, 9_000), (4, 300_000)] {
        let (id, octets) = (mint(alice.shard), message(size));
        let accepted = node.accept(&id, &[Some(alice)], &octets, 7_000).await;
        assert!(accepted.filed, "{size}");
        let again = node.accept(&id, &[Some(alice)], &octets, 9_000).await;
        assert_eq!(accepted, again);
        let state = node.open(alice, "inbox").await;
        assert_eq!(
            (state.mailbox, state.exists, state.unseen),
            (INBOX, count, count)
        );
        assert_eq!((state.uid_next, state.first_unseen), (count + 1, 1));
        let whole = [RETURN_PATH, &octets].concat();
        assert_eq!(node.read(alice, INBOX, count, 0, 0).await, whole);
        let (from, to) = (whole.len() / 3, whole.len() / 2);
        let part = node
            .read(alice, INBOX, count, from as u64, (to - from) as u64)
            .await;
        assert_eq!(part, whole[from..to]);
    }
    // The first unseen message is searched for only where somebody wants it.
    let status = OpenMailboxRequest {
        account: Some(alice),
        which: Some(open_mailbox_request::Which::Mailbox(INBOX)),
        ..OpenMailboxRequest::default()
    };
    let status = node.mail.open_mailbox(status).await.unwrap().into_inner();
    assert_eq!((status.unseen, status.first_unseen), (4, 0));
    let rows = node.rows(alice, INBOX).await;
    let uids: Vec<u32> = rows.iter().map(|row| row.uid).collect();
    assert_eq!(uids, [1, 2, 3, 4]);
    assert_eq!(rows[3].size, 300_000 + RETURN_PATH.len() as u64);

    let request = GetEmailsRequest {
        account: Some(alice),
        mailbox: INBOX,
        uids: vec![UidRange { first: 2, last: 3 }],
        max_header: 0,
    };
    let mut pages = node.mail.get_emails(request).await.unwrap().into_inner();
    let page = pages.message().await.unwrap().unwrap();
    let content = page.emails[1].content.clone().unwrap();
    assert_eq!((page.emails.len(), page.emails[1].uid), (2, 3));
    assert_eq!(content.message_id, "<m@example.net>");
    assert!(content.segments.is_empty());
    assert_eq!(page.emails[1].header, None);

    // Short headers come along, also where they lie in several pieces.
    let whole = RETURN_PATH.len() as u64 + 100;
    for (max_header, last) in [(whole, 4), (whole - 1, 1)] {
        let request = GetEmailsRequest {
            account: Some(alice),
            mailbox: INBOX,
            uids: Vec::new(),
            max_header,
        };
        let mut pages = node.mail.get_emails(request).await.unwrap().into_inner();
        let page = pages.message().await.unwrap().unwrap();
        assert_eq!(page.emails.len(), 4);
        for email in page.emails {
            let header = node.read(alice, INBOX, email.uid, 0, whole).await;
            let expected = (email.uid <= last).then_some(header);
            assert_eq!(email.header.map(|header| header.to_vec()), expected);
        }
    }
    // An open stream would keep the connection, and so the store, alive.
    drop(pages);

    // All of it survives a restart, and so does the memory of what was accepted.
    let id = mint(alice.shard);
    let first = node.accept(&id, &[Some(alice)], b"last", 100).await;
    node.stop().await;
    let mut node = Node::start(directory.path()).await;
    assert_eq!(node.accept(&id, &[Some(alice)], b"last", 100).await, first);
    assert_eq!(node.rows(alice, INBOX).await.len(), 5);
    assert_eq!(
        node.read(alice, INBOX, 5, 0, 0).await,
        [RETURN_PATH, b"last"].concat()
    );
    assert_eq!(node.open(bob, "INBOX").await.exists, 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_letter_waits_in_the_spool_until_it_is_settled() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let alice = node.account("alice@example.org").await;
    let bob = node.account("bob@example.org").await;
    let shard = alice.shard;
    let acquire = |holder: &str| AcquireLeaseRequest {
        shard,
        holder: holder.into(),
        ttl_ms: 20_000,
    };
    let lease = node
        .spool
        .acquire_lease(acquire("q1"))
        .await
        .unwrap()
        .into_inner();
    assert!(lease.granted);
    let lease_epoch = lease.lease_epoch;
    let other = node
        .spool
        .acquire_lease(acquire("q2"))
        .await
        .unwrap()
        .into_inner();
    assert_eq!((other.granted, other.holder.as_str()), (false, "q1"));
    assert!((1..=20_000).contains(&other.remaining_ms));

    let follow = FollowRequest { shard, lease_epoch };
    let mut events = node.spool.follow(follow).await.unwrap().into_inner();
    let (id, octets) = (mint(shard), message(40_000));
    // Alice lives here, Bob elsewhere, and the third is remote.
    let accepted = node
        .accept(&id, &[Some(alice), Some(bob), None], &octets, 7_000)
        .await;
    assert!(!accepted.filed);
    assert_eq!(node.open(alice, "INBOX").await.exists, 1);
    let due = async {
        loop {
            let event = events.message().await.unwrap().unwrap();
            if let Some(letter) = event.letters.first() {
                return letter.queue_id.clone();
            }
        }
    };
    assert_eq!(
        tokio::time::timeout(DEADLINE, due).await.unwrap(),
        id.to_string()
    );

    let list = ListDueRequest {
        shard,
        lease_epoch,
        until_ms: now_ms() + 1000,
        ..ListDueRequest::default()
    };
    let page = node.spool.list_due(list.clone()).await.unwrap();
    let page = page.into_inner();
    assert_eq!(page.letters.len(), 1);
    for (after_ms, letters) in [(0, 1), (1, 0)] {
        let later = ListDueRequest {
            from_ms: page.letters[0].due_ms + after_ms,
            ..list.clone()
        };
        let page = node.spool.list_due(later).await.unwrap().into_inner();
        assert_eq!(page.letters.len(), letters);
    }
    let queue_id = id.to_string();
    let get = GetLetterRequest {
        queue_id: queue_id.clone(),
        ..GetLetterRequest::default()
    };
    let letter = node
        .spool
        .get_letter(get.clone())
        .await
        .unwrap()
        .into_inner();
    let statuses: Vec<_> = letter
        .recipients
        .iter()
        .map(RecipientState::status)
        .collect();
    let (pending, delivered) = (RecipientStatus::Pending, RecipientStatus::Delivered);
    assert_eq!(statuses, [delivered, pending, pending]);
    assert_eq!(letter.size, octets.len() as u64);

    // The queue reads the letter and delivers it to Bob's shard.
    let read = ReadLetterBodyRequest {
        queue_id: queue_id.clone(),
        offset: 0,
        length: 0,
    };
    let mut chunks = node.spool.read_body(read).await.unwrap().into_inner();
    let mut body = Vec::new();
    while let Some(chunk) = chunks.message().await.unwrap() {
        body.push(chunk.data);
    }
    assert_eq!(body.concat(), octets);
    let step = |step| DeliverRequest { step: Some(step) };
    let mut steps = vec![step(deliver_request::Step::Begin(DeliverBegin {
        shard: bob.shard,
        queue_id: queue_id.clone(),
        targets: vec![DeliverTarget {
            recipient: 1,
            account: bob.account,
            destination: None,
        }],
        email: letter.email,
        size: letter.size,
        ..DeliverBegin::default()
    }))];
    steps.extend(
        body.into_iter()
            .map(|data| step(deliver_request::Step::Chunk(data))),
    );
    steps.push(step(deliver_request::Step::Finish(DeliverFinish {})));
    for expected in [DeliverStatus::Filed, DeliverStatus::Duplicate] {
        let delivered = node
            .mail
            .deliver(tokio_stream::iter(steps.clone()))
            .await
            .unwrap();
        assert_eq!(delivered.into_inner().results[0].status(), expected);
    }
    assert_eq!(
        node.read(bob, INBOX, 1, 0, 0).await,
        [RETURN_PATH, &octets].concat()
    );
    assert_eq!(node.open(bob, "INBOX").await.exists, 1);

    let done = |recipient| RecipientOutcome {
        recipient,
        outcome: Some(Outcome::Delivered(Delivered::default())),
        attempt: 1,
        cause: None,
        record: None,
    };
    let settle = |lease_epoch, recipients| SettleRequest {
        late: false,
        shard,
        holder: "q1".into(),
        lease_epoch,
        letters: vec![LetterOutcome {
            queue_id: queue_id.clone(),
            recipients,
            notifications: Vec::new(),
            events: Vec::new(),
        }],
    };
    let stale = node
        .spool
        .settle(settle(lease_epoch - 1, vec![done(1)]))
        .await
        .unwrap_err();
    assert_eq!(kind(&stale), Some(FaultKind::LeaseLost));
    node.spool
        .settle(settle(lease_epoch, vec![done(1)]))
        .await
        .unwrap();
    let everything = RetryQueueRequest::default();
    assert_eq!(
        node.admin
            .retry_queue(everything)
            .await
            .unwrap()
            .into_inner()
            .letters,
        1
    );
    node.spool
        .settle(settle(lease_epoch, vec![done(2)]))
        .await
        .unwrap();
    let gone = node.spool.get_letter(get).await.unwrap_err();
    assert_eq!(gone.code(), Code::NotFound);

    let release = ReleaseLeaseRequest {
        shard,
        holder: "q1".into(),
        lease_epoch,
    };
    node.spool.release_lease(release).await.unwrap();
    let next = node
        .spool
        .acquire_lease(acquire("q2"))
        .await
        .unwrap()
        .into_inner();
    assert_eq!((next.granted, next.lease_epoch), (true, lease_epoch + 1));
    node.stop().await;
}

async fn removed(node: &mut Node, request: &RemoveLettersRequest) -> RemoveLettersResponse {
    let removed = node.admin.remove_letters(request.clone()).await;
    removed.unwrap().into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn letters_leave_the_queue_by_their_names_or_by_their_sender() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let mut ids = Vec::new();
    for shard in [1, 1, 2] {
        let id = mint(shard);
        node.accept(&id, &[None, None], b"hello", 100).await;
        ids.push(id.to_string());
    }
    let nothing = RemoveLettersRequest::default();
    let refused = node.admin.remove_letters(nothing).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);

    let named = RemoveLettersRequest {
        queue_ids: vec![ids[0].clone(), mint(1).to_string()],
        ..RemoveLettersRequest::default()
    };
    let one = RemoveLettersResponse {
        queue_ids: vec![ids[0].clone()],
        recipients: 2,
        next_after: String::new(),
    };
    assert_eq!(removed(&mut node, &named).await, one);
    let trace = TraceLetterRequest {
        queue_id: ids[0].clone(),
    };
    let told = node.admin.trace_letter(trace).await.unwrap().into_inner();
    assert_eq!(told.story[0].ends[0].status(), RecipientStatus::Removed);

    for (sender, letters) in [("X@example.net", 2), ("y@example.net", 0)] {
        let list = ListQueueRequest {
            sender: sender.into(),
            domain: "example.org".into(),
        };
        let mut pages = node.admin.list_queue(list).await.unwrap().into_inner();
        let mut listed = 0;
        while let Some(page) = pages.message().await.unwrap() {
            listed += page.letters.len();
        }
        assert_eq!(listed, letters, "{sender}");
    }
    let mut request = RemoveLettersRequest {
        sender: "x@example.net".into(),
        ..RemoveLettersRequest::default()
    };
    let mut gone = Vec::new();
    loop {
        let page = removed(&mut node, &request).await;
        gone.extend(page.queue_ids);
        match page.next_after.is_empty() {
            true => break,
            false => request.after_queue_id = page.next_after,
        }
    }
    assert_eq!(gone, ids[1..]);
    node.stop().await;
}

/// With its trace header it was over the limit, and no other shard ever took it.
#[tokio::test(flavor = "multi_thread")]
async fn a_letter_as_large_as_may_be_reaches_a_mailbox_on_another_shard() {
    let directory = tempfile::tempdir().unwrap();
    let limit = ByteSize::kib(64);
    let mut node = Node::start_with(directory.path(), |config| config.message_limit = limit).await;
    let alice = node.account("alice@example.org").await;
    let bob = node.account("bob@example.org").await;
    // The first ten octets are the header that is put in front.
    let (id, octets) = (mint(alice.shard), message(10 + limit.as_usize()));
    node.accept(&id, &[Some(bob)], &octets, 7_000).await;
    let size = octets.len() as u64;
    let begin = DeliverBegin {
        shard: bob.shard,
        queue_id: id.to_string(),
        targets: vec![DeliverTarget {
            recipient: 0,
            account: bob.account,
            destination: None,
        }],
        email: Some(email(size)),
        size,
        ..DeliverBegin::default()
    };
    let steps = [
        deliver_request::Step::Begin(begin),
        deliver_request::Step::Chunk(octets.into()),
        deliver_request::Step::Finish(DeliverFinish {}),
    ];
    let steps = steps.map(|step| DeliverRequest { step: Some(step) });
    let delivered = node.mail.deliver(tokio_stream::iter(steps)).await.unwrap();
    let results = delivered.into_inner().results;
    assert_eq!(results[0].status(), DeliverStatus::Filed);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inline_body_returns_its_upload_memory_and_may_exceed_it() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start_with(directory.path(), |config| {
        config.inline_limit = ByteSize::kib(256);
        config.upload_memory = ByteSize::kib(128);
    })
    .await;
    let alice = node.account("alice@example.org").await;
    // The last two go in chunks of 16 KiB: one arrives in pieces of that size, the other in larger ones.
    let messages = [
        (200_000, 7_000),
        (100_000, 7_000),
        (300_000, 16 << 10),
        (300_000, 50_000),
    ];
    for (uid, (size, piece)) in (1..).zip(messages) {
        let (id, octets, to) = (mint(alice.shard), message(size), [Some(alice)]);
        let accepted = tokio::time::timeout(DEADLINE, node.accept(&id, &to, &octets, piece));
        assert!(accepted.await.unwrap().filed);
        let whole = [RETURN_PATH, &octets].concat();
        assert_eq!(node.read(alice, INBOX, uid, 0, 0).await, whole);
    }

    // The copy for a legal hold needs all of the memory too, before the message is accepted.
    let mut forwarded = envelope(&[Some(alice)]);
    let to = &mut forwarded.recipients[0];
    to.held.extend(to.local);
    let (id, octets) = (mint(alice.shard), message(200_000));
    let accepted = node.accept_with(&id, forwarded, &octets, 7_000);
    assert!(
        tokio::time::timeout(DEADLINE, accepted)
            .await
            .unwrap()
            .filed
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn more_watches_than_a_node_may_have_are_refused_for_the_moment() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start_with(directory.path(), |config| config.watch_limit = 1).await;
    let alice = node.account("alice@example.org").await;
    let watch = WatchRequest {
        account: Some(alice),
        since: None,
    };
    let mut events = node.mail.watch(watch).await.unwrap().into_inner();
    assert!(events.message().await.unwrap().is_some());
    let refused = node.mail.watch(watch).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    assert_eq!(kind(&refused), Some(FaultKind::Overloaded));
    // The place is free again once nobody reads.
    drop(events);
    let free = async {
        while node.mail.watch(watch).await.is_err() {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(DEADLINE, free).await.unwrap();
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_reach_who_watches() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let alice = node.account("alice@example.org").await;
    let watch = |since| WatchRequest {
        account: Some(alice),
        since,
    };
    let mut events = node.mail.watch(watch(None)).await.unwrap().into_inner();
    let start = events.message().await.unwrap().unwrap();
    let since = node.open(alice, "INBOX").await.highest_mod_seq;
    for _ in 0..7 {
        node.accept(&mint(alice.shard), &[Some(alice)], b"hello", 100)
            .await;
    }
    let heard = async {
        let (mut mod_seq, mut touched) = (0, false);
        while mod_seq < start.mod_seq + 7 {
            let event = events.message().await.unwrap().unwrap();
            touched |= event.mailboxes.contains(&INBOX);
            mod_seq = event.mod_seq;
        }
        touched
    };
    assert!(tokio::time::timeout(DEADLINE, heard).await.unwrap());

    // Who was away goes on where they were.
    for (known, touched) in [(start.mod_seq, vec![INBOX]), (start.mod_seq + 7, vec![])] {
        let again = node.mail.watch(watch(Some(known))).await;
        let first = again.unwrap().into_inner().message().await.unwrap();
        assert_eq!(first.unwrap().mailboxes, touched);
    }

    // More messages than one command changes: the call still does them all.
    let store = StoreFlagsRequest {
        account: Some(alice),
        mailbox: INBOX,
        uids: vec![UidRange {
            first: 2,
            last: u32::MAX,
        }],
        operation: FlagOperation::Add.into(),
        system_flags: 8,
        keywords: vec!["$Work".into()],
        unchanged_since: None,
        packs_rows: false,
    };
    let stored = node.mail.store_flags(store).await.unwrap().into_inner();
    let uids: Vec<u32> = stored.messages.iter().map(|row| row.uid).collect();
    assert_eq!(uids, [2, 3, 4, 5, 6, 7]);
    let copy = CopyMessagesRequest {
        account: Some(alice),
        mailbox: INBOX,
        uids: vec![UidRange {
            first: 1,
            last: u32::MAX,
        }],
        target: "INBOX".into(),
        if_mod_seq: None,
    };
    let copied = node
        .mail
        .copy_messages(copy)
        .await
        .unwrap()
        .into_inner()
        .copied;
    assert_eq!(copied.len(), 7);
    let expunge = ExpungeRequest {
        account: Some(alice),
        mailbox: INBOX,
        uids: vec![UidRange { first: 3, last: 9 }],
        ignore_deleted_flag: false,
        copied: None,
    };
    let expunged = node.mail.expunge(expunge).await.unwrap().into_inner();
    let expunged: Vec<_> = expunged
        .expunged
        .iter()
        .map(|run| (run.first, run.last))
        .collect();
    assert_eq!(
        expunged
            .iter()
            .map(|(first, last)| last - first + 1)
            .sum::<u32>(),
        6
    );

    let pages = node.changes(alice, INBOX, since).await;
    assert_eq!(pages.len(), 1, "what is little comes at once");
    let rows = pages[0].changed.as_ref().unwrap();
    let mut changed: Vec<u32> = rows.iter().map(|row| row.uid).collect();
    let gone = uid_set::decode(&pages[0].expunged).unwrap().len();
    let last = pages[0].highest_mod_seq;
    changed.sort_unstable();
    assert_eq!(changed, [1, 2, 8, 10, 11, 12, 13, 14]);
    let state = node.open(alice, "INBOX").await;
    assert_eq!((gone, last), (6, Some(state.highest_mod_seq)));
    assert_eq!((state.exists, state.deleted), (8, 6));
    assert_eq!(state.keywords, ["$Work"]);
    let uids = ListUidsRequest {
        account: Some(alice),
        mailbox: INBOX,
    };
    let uids = node.mail.list_uids(uids).await.unwrap().into_inner().uids;
    let uids: Vec<_> = uids.iter().map(|run| (run.first, run.last)).collect();
    assert_eq!(uids, [(1, 2), (8, 8), (10, 14)]);
    node.stop().await;
}

/// Waits until a mailbox has this many messages.
async fn filled(node: &mut Node, account: Account, name: &str, count: u32) {
    let filled = async {
        while node.open(account, name).await.exists < count {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(DEADLINE, filled).await.unwrap();
}

/// It ended with the call, and what was copied by then stayed.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_is_made_to_the_end_although_nobody_waits_for_it() {
    const COUNT: u32 = 100;
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start_with(directory.path(), |config| config.messages_page = 1).await;
    let alice = node.account("alice@example.org").await;
    for _ in 0..COUNT {
        node.accept(&mint(alice.shard), &[Some(alice)], b"hello", 100)
            .await;
    }
    let copy = CopyMessagesRequest {
        account: Some(alice),
        mailbox: INBOX,
        uids: vec![UidRange {
            first: 1,
            last: COUNT,
        }],
        target: "Sent".into(),
        if_mod_seq: None,
    };
    // A call that ends before the abort proves nothing, and is repeated.
    let (mut copied, mut was_running) = (0, false);
    while !was_running {
        assert!(copied < 5 * COUNT, "each call has ended before its abort");
        let (mut mail, copy) = (node.mail.clone(), copy.clone());
        let call = tokio::spawn(async move { mail.copy_messages(copy).await });
        filled(&mut node, alice, "Sent", copied + 1).await;
        call.abort();
        was_running = call.await.is_err_and(|error| error.is_cancelled());
        copied += COUNT;
        filled(&mut node, alice, "Sent", copied).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_append_is_filed_once_and_a_maildrop_held_once() {
    let directory = tempfile::tempdir().unwrap();
    // The first append uses the quota up, and is repeated all the same.
    let mut node = Node::start_with(directory.path(), |config| config.quota_messages = 1).await;
    let alice = node.account("alice@example.org").await;
    let octets = message(50_000);
    let append = |name: &str, upload_id: &str| {
        let step = |step| AppendRequest { step: Some(step) };
        let mut steps = vec![step(append_request::Step::Begin(AppendBegin {
            account: Some(alice),
            mailbox: name.into(),
            size: octets.len() as u64,
            upload_id: upload_id.into(),
        }))];
        let chunk = |chunk: &[u8]| step(append_request::Step::Chunk(chunk.to_vec().into()));
        steps.extend(octets.chunks(9_000).map(chunk));
        steps.push(step(append_request::Step::Finish(AppendFinish {
            origin: None,
            system_flags: 1,
            keywords: vec!["$Sent".into()],
            internal_date_ms: 1_000,
            internal_date_offset: 60,
            email: Some(email(octets.len() as u64)),
            sequence: None,
        })));
        tokio_stream::iter(steps)
    };
    let first = node.mail.append(append("Sent", "session-1")).await;
    let first = first.unwrap().into_inner();
    let again = node.mail.append(append("Sent", "session-1")).await;
    assert_eq!(first, again.unwrap().into_inner());
    let full = node.mail.append(append("Sent", "session-2")).await;
    assert_eq!(kind(&full.unwrap_err()), Some(FaultKind::OverQuota));
    let rows = node.rows(alice, first.mailbox).await;
    assert_eq!(rows.len(), 1);
    assert_eq!(rows[0].keywords, ["$Sent"]);
    assert_eq!(
        (rows[0].internal_date_ms, rows[0].internal_date_offset),
        (1_000, 60)
    );
    assert_eq!(
        node.read(alice, first.mailbox, 1, 0, 0).await,
        [RETURN_PATH, &octets].concat()
    );
    let missing = node
        .mail
        .append(append("none", "session-3"))
        .await
        .unwrap_err();
    assert_eq!(missing.code(), Code::NotFound);

    let hold = HoldMaildropRequest {
        account: Some(alice),
        holder: "pop".into(),
    };
    let mut held = node
        .mail
        .hold_maildrop(hold.clone())
        .await
        .unwrap()
        .into_inner();
    held.message().await.unwrap().unwrap();
    let second = node.mail.hold_maildrop(hold.clone()).await.unwrap_err();
    assert_eq!(kind(&second), Some(FaultKind::InUse));
    drop(held);
    let free = async {
        while node.mail.hold_maildrop(hold.clone()).await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(DEADLINE, free).await.unwrap();
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_removed_and_added_again_is_a_new_account() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let old = node.account("Alice@Example.org").await;
    node.accept(&mint(old.shard), &[Some(old)], b"hello", 100)
        .await;
    let lookup = LookupRequest {
        address: "alice@example.org".into(),
    };
    let found = node
        .directory
        .lookup(lookup.clone())
        .await
        .unwrap()
        .into_inner();
    let Some(lookup_response::Entry::Account(entry)) = found.entry else {
        panic!("{found:?}");
    };
    assert_eq!(
        (entry.account, entry.state()),
        (old.account, AccountState::Active)
    );
    let remove = RemoveAccountRequest {
        address: "ALICE@example.org".into(),
    };
    node.admin.remove_account(remove).await.unwrap();
    let found = node.directory.lookup(lookup).await.unwrap().into_inner();
    assert_eq!((found.domain_is_local, found.entry), (true, None));
    // A letter that was addressed before waits, to be returned.
    assert!(
        !node
            .accept(&mint(old.shard), &[Some(old)], b"late", 100)
            .await
            .filed
    );
    let new = node.account("alice@example.org").await;
    assert_ne!(new.account, old.account);
    assert_eq!(node.open(new, "INBOX").await.exists, 0);
    let credential = GetCredentialRequest { account: Some(old) };
    let none = node.mail.get_credential(credential).await.unwrap_err();
    assert_eq!(none.code(), Code::NotFound);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_half_made_is_completed_by_the_next_leader() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    node.account("alice@example.org").await;
    // Whoever makes the account dies after the first of its three steps.
    let create = Command {
        kind: Some(command::Kind::CreateAccount(CreateAccountCommand {
            domain: "example.org".into(),
            local_part: "bob".into(),
            address: "bob@example.org".into(),
            credential: Some(Credential {
                password_hash: "$argon2id$bob".into(),
                ..Credential::default()
            }),
            mail_shards: 2,
            ..CreateAccountCommand::default()
        })),
    };
    let propose = ProposeRequest {
        shard: 0,
        command: [&[1], create.encode_to_vec().as_slice()].concat().into(),
        ..ProposeRequest::default()
    };
    node.shards.propose(propose).await.unwrap();
    node.stop().await;
    let mut node = Node::start(directory.path()).await;
    let active = async {
        loop {
            let address = "bob@example.org".into();
            let found = node
                .directory
                .lookup(LookupRequest { address })
                .await
                .unwrap();
            match found.into_inner().entry {
                Some(lookup_response::Entry::Account(entry))
                    if entry.state() == AccountState::Active =>
                {
                    return entry;
                }
                _ => tokio::task::yield_now().await,
            }
        }
    };
    let entry = tokio::time::timeout(DEADLINE, active).await.unwrap();
    let bob = Account {
        account: entry.account,
        shard: entry.shard,
    };
    let credential = GetCredentialRequest { account: Some(bob) };
    let credential = node.mail.get_credential(credential).await.unwrap();
    let credential = credential.into_inner().credential.unwrap();
    assert_eq!(
        (credential.epoch, credential.password_hash.as_str()),
        (1, "$argon2id$bob")
    );
    assert!(
        node.accept(&mint(bob.shard), &[Some(bob)], b"hello", 100)
            .await
            .filed
    );
    node.stop().await;
}

/// Its caller was told that nothing was done, asked again, and might hear that there is no such account.
#[tokio::test(flavor = "multi_thread")]
async fn an_account_half_removed_is_not_called_untouched() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let alice = node.account("alice@example.org").await;
    node.stop().await;
    // The account may take longer to be made than its removal is to be waited for.
    let patience = postino_config::Duration::secs(1);
    let mut node = Node::start_with(directory.path(), |config| {
        config.forward_timeout = patience;
    })
    .await;
    // Its shard waits for a backup.
    let hold = Command {
        kind: Some(command::Kind::Hold(HoldCommand {
            cut: "cut".into(),
            for_ms: 3_600_000,
        })),
    };
    let propose = ProposeRequest {
        shard: alice.shard,
        command: [&[1], hold.encode_to_vec().as_slice()].concat().into(),
        ..ProposeRequest::default()
    };
    node.shards.propose(propose).await.unwrap();
    let remove = RemoveAccountRequest {
        address: "alice@example.org".into(),
    };
    let under_way = node.admin.remove_account(remove).await.unwrap_err();
    assert_eq!(kind(&under_way), Some(FaultKind::Unknown));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_added_again_by_the_same_request_is_the_same_and_by_another_one_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let alice = node.account("alice@example.org").await;
    // The same credential: the answer was lost, and the client asks again.
    assert_eq!(node.account("alice@example.org").await, alice);
    let other = AddAccountRequest {
        address: "Alice@example.org".into(),
        credential: Some(Credential {
            password_hash: "$argon2id$y".into(),
            ..Credential::default()
        }),
    };
    let refused = node.admin.add_account(other).await.unwrap_err();
    assert_eq!(refused.code(), Code::AlreadyExists);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_makes_a_credential_is_told_what_it_shall_cost() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let cost = node
        .admin
        .get_credential_cost(GetCredentialCostRequest {})
        .await;
    let default = postino_config::AuthConfig::default();
    let expected = CredentialCost {
        argon2_memory: default.argon2.memory.get(),
        argon2_passes: default.argon2.passes,
        argon2_lanes: default.argon2.lanes,
        scram_iterations: 0,
    };
    assert_eq!(cost.unwrap().into_inner(), expected);
    node.stop().await;
}
