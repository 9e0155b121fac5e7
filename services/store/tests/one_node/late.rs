//! Outcomes and reports of a lease that has ended.

use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::*;
use postino_proto::{Fault, FaultKind};
use tonic::{Code, Status};

use crate::node::{Node, envelope, message, mint};

fn delivered(remote: &str) -> Outcome {
    let (reply, remote) = ("250 ok".into(), remote.into());
    Outcome::Delivered(Delivered { reply, remote })
}

fn bounced() -> Outcome {
    let (reply, remote) = ("550 no".into(), "mx.example".into());
    Outcome::Bounced(Bounced { reply, remote })
}

async fn acquire(node: &mut Node, shard: u32, holder: &str) -> AcquireLeaseResponse {
    let request = AcquireLeaseRequest {
        shard,
        holder: holder.into(),
        ttl_ms: 60_000,
    };
    let response = node.spool.acquire_lease(request).await;
    response.expect("an answer").into_inner()
}

/// Settles first attempts with a DSN, and returns whether that is queued.
async fn settle(
    node: &mut Node,
    lease: &SettleRequest,
    queue_id: &str,
    outcomes: &[(u32, Outcome)],
) -> Result<bool, Status> {
    let dsn = mint(lease.shard).to_string();
    let recipients = outcomes
        .iter()
        .map(|(recipient, outcome)| RecipientOutcome {
            recipient: *recipient,
            outcome: Some(outcome.clone()),
            attempt: 1,
            ..RecipientOutcome::default()
        });
    let mut request = lease.clone();
    request.letters.push(LetterOutcome {
        queue_id: queue_id.into(),
        recipients: recipients.collect(),
        notifications: vec![NewLetter {
            queue_id: dsn.clone(),
            envelope: Some(envelope(&[None])),
            message: "Subject: DSN\r\n\r\n".into(),
            ..NewLetter::default()
        }],
        events: Vec::new(),
    });
    node.spool.settle(request).await?;
    let get = GetLetterRequest {
        queue_id: dsn,
        ..GetLetterRequest::default()
    };
    Ok(node.spool.get_letter(get).await.is_ok())
}

#[tokio::test]
async fn a_former_holder_records_only_final_replies_and_notifies_once() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let shard = node.account("alice@example.org").await.shard;
    let id = mint(shard);
    node.accept(&id, &[None; 3], &message(1000), 1000).await;
    let id = id.to_string();
    let lease_epoch = acquire(&mut node, shard, "q1").await.lease_epoch;
    let unsettled = Unsettled {
        lease_epoch,
        messages: vec![UnsettledMessage {
            queue_id: id.clone(),
            recipients: vec![0, 1],
        }],
        unknown: false,
    };
    let report = RenewLeaseRequest {
        shard,
        holder: "q1".into(),
        lease_epoch,
        ttl_ms: 60_000,
        idle: false,
        unsettled: Some(unsettled.clone()),
    };
    node.spool.renew_lease(report).await.unwrap();
    let next = acquire(&mut node, shard, "q2").await;
    assert_eq!((next.granted, next.unsettled), (true, vec![unsettled]));

    let under = |holder: &str, lease_epoch, late| SettleRequest {
        shard,
        holder: holder.into(),
        lease_epoch,
        letters: Vec::new(),
        late,
    };
    for fenced in [under("q1", lease_epoch, false), under("q1", 99, true)] {
        let refused = settle(&mut node, &fenced, &id, &[(0, bounced())]).await;
        assert_eq!(
            Fault::of(&refused.unwrap_err()).unwrap().kind,
            FaultKind::LeaseLost
        );
    }
    let (late, deferred) = (
        under("q1", lease_epoch, true),
        Outcome::Deferred(Deferred::default()),
    );
    for outcome in [delivered(""), deferred.clone()] {
        let refused = settle(&mut node, &late, &id, &[(0, outcome)]).await;
        assert_eq!(refused.unwrap_err().code(), Code::InvalidArgument);
    }
    let current = under("q2", next.lease_epoch, false);
    for (lease, outcomes, notifies) in [
        (&late, vec![(0, bounced())], true),
        (&late, vec![(0, bounced())], false),
        (&current, vec![(2, deferred)], true),
        (
            &late,
            vec![(1, delivered("mx.example")), (2, bounced())],
            false,
        ),
    ] {
        let notified = settle(&mut node, lease, &id, &outcomes).await.unwrap();
        assert_eq!(notified, notifies, "{outcomes:?}");
    }
    let letter = node
        .spool
        .get_letter(GetLetterRequest {
            queue_id: id,
            ..GetLetterRequest::default()
        })
        .await;
    let states = letter.unwrap().into_inner().recipients;
    let statuses: Vec<_> = states.iter().map(RecipientState::status).collect();
    assert_eq!(
        statuses,
        [
            RecipientStatus::Bounced,
            RecipientStatus::Delivered,
            RecipientStatus::Pending
        ]
    );
    node.stop().await;
}
