//! Reads in a stream give what the calls give.

use futures::{StreamExt, TryStreamExt};
use postino_client::{Channels, StoreClient, StoreClientConfig};
use postino_config::GrpcConfig;
use postino_proto::mail::v1::segment::Piece;
use postino_proto::mail::v1::{EmailContent, Range, Segment};
use postino_proto::store::v1::append_request::Step;
use postino_proto::store::v1::mailbox_reads_client::MailboxReadsClient;
use postino_proto::store::v1::open_mailbox_request::Which;
use postino_proto::store::v1::read_stream_client::ReadStreamClient;
use postino_proto::store::v1::stream_reads_request::Read;
use postino_proto::store::v1::stream_reads_response::Result as Found;
use postino_proto::store::v1::{
    Account, AppendBegin, AppendFinish, AppendRequest, AppendSteps, FetchRequest, FlagOperation,
    OpenMailboxRequest, SelectRequest, StoreFlagsRequest, StreamReadsRequest, UidRange,
};
use postino_proto::uid_set;
use tonic::transport::Endpoint;

use crate::node::{DEADLINE, Node, RETURN_PATH, mint};

const SIZE: usize = 100_000;

/// An account with ten messages, which take several pages. Message `n` consists of the byte `n`.
async fn fill(node: &mut Node) -> (Account, u64) {
    let account = node.account("carol@example.org").await;
    for byte in 1..=10 {
        let id = mint(account.shard);
        node.accept(&id, &[Some(account)], &vec![byte; SIZE], 5_000)
            .await;
    }
    (account, node.open(account, "INBOX").await.mailbox)
}

fn open(account: Account, name: &str) -> OpenMailboxRequest {
    OpenMailboxRequest {
        account: Some(account),
        which: Some(Which::Name(name.into())),
        find_unseen: true,
        ..OpenMailboxRequest::default()
    }
}

fn fetch(account: Account, mailbox: u64, uids: std::ops::RangeInclusive<u32>) -> FetchRequest {
    FetchRequest {
        account: Some(account),
        mailbox,
        uids: uid_set::encode(&uids.collect()),
        max_body: 128 << 10,
        ..FetchRequest::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_answers_small_reads_declines_others_and_ends_with_its_store() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let (account, mailbox) = fill(&mut node).await;
    let endpoint = node.store.cluster().endpoint().to_owned();
    let channel = Endpoint::from_shared(endpoint).unwrap().connect_lazy();
    let mut calls = MailboxReadsClient::new(channel.clone());
    let select = SelectRequest {
        account: Some(account),
        name: "INBOX".into(),
        ..SelectRequest::default()
    };
    let state = node.open(account, "INBOX").await;
    let selected = calls.select(select.clone()).await.unwrap().into_inner();
    let pages = calls.fetch(fetch(account, mailbox, 3..=3)).await.unwrap();
    let page = pages.into_inner().message().await.unwrap().unwrap();
    let (reads, expected): (Vec<_>, Vec<_>) = [
        (Read::Open(open(account, "Missing")), None),
        (Read::Open(open(account, "INBOX")), Some(Found::Open(state))),
        (Read::Select(select), Some(Found::Select(selected))),
        (Read::Fetch(fetch(account, mailbox, 1..=10)), None),
        (
            Read::Fetch(fetch(account, mailbox, 3..=3)),
            Some(Found::Fetch(page)),
        ),
    ]
    .into_iter()
    .unzip();

    let mut requests = vec![StreamReadsRequest {
        shard: account.shard,
        ..StreamReadsRequest::default()
    }];
    requests.extend((1..).zip(reads).map(|(id, read)| StreamReadsRequest {
        id,
        read: Some(read),
        ..StreamReadsRequest::default()
    }));
    let requests = futures::stream::iter(requests).chain(futures::stream::pending());
    let responses = ReadStreamClient::new(channel).stream_reads(requests).await;
    let mut responses = responses.unwrap().into_inner();
    let first = responses.by_ref().take(expected.len());
    let mut found: Vec<_> = first.try_collect().await.unwrap();
    found.sort_by_key(|response| response.id);
    assert!(found.into_iter().map(|it| it.result).eq(expected));

    node.stop().await;
    let end = tokio::time::timeout(DEADLINE, responses.next()).await;
    assert!(!matches!(end.unwrap(), Some(Ok(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_changes_flags_declines_refused_changes_and_announces_its_end() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let (account, mailbox) = fill(&mut node).await;
    let endpoint = node.store.cluster().endpoint().to_owned();
    let channel = Endpoint::from_shared(endpoint).unwrap().connect_lazy();
    let first = StreamReadsRequest {
        shard: account.shard,
        sends_changes: true,
        ..StreamReadsRequest::default()
    };
    let see = |id, mailbox| StreamReadsRequest {
        id,
        read: Some(Read::Flags(StoreFlagsRequest {
            account: Some(account),
            mailbox,
            uids: vec![UidRange { first: 2, last: 4 }],
            operation: FlagOperation::Add.into(),
            system_flags: 1,
            ..StoreFlagsRequest::default()
        })),
        ..StreamReadsRequest::default()
    };
    let requests = futures::stream::iter([first, see(1, mailbox), see(2, u64::MAX)]);
    let responses = ReadStreamClient::new(channel).stream_reads(requests).await;
    let responses = responses.unwrap().into_inner();
    let mut responses: Vec<_> = responses.try_collect().await.unwrap();
    assert_eq!(responses.len(), 4);
    assert!(responses[0].takes_changes && responses[3].ended);
    responses[1..3].sort_by_key(|response| response.id);
    let Some(Found::Flags(changed)) = &responses[1].result else {
        panic!("{responses:?}");
    };
    assert_eq!((changed.messages.len(), &responses[2].result), (3, &None));
    let state = node.open(account, "INBOX").await;
    assert_eq!(state.unseen, 7);
    assert_eq!(state.highest_mod_seq, changed.highest_mod_seq);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_and_a_call_with_one_upload_id_append_once() {
    const MESSAGE: &[u8] = b"Subject: once\r\n\r\n";
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let account = node.account("carol@example.org").await;
    let size = MESSAGE.len() as u64;
    let begin = |mailbox: &str| AppendBegin {
        account: Some(account),
        mailbox: mailbox.into(),
        size,
        upload_id: mailbox.to_lowercase(),
    };
    let piece = Some(Piece::Range(Range {
        offset: 0,
        length: size,
    }));
    let finish = AppendFinish {
        email: Some(EmailContent {
            size,
            segments: vec![Segment { piece }],
            ..EmailContent::default()
        }),
        ..AppendFinish::default()
    };
    let append = |id, mailbox: &str| {
        let steps = [
            Step::Begin(begin(mailbox)),
            Step::Chunk(MESSAGE.into()),
            Step::Finish(finish.clone()),
        ];
        let steps = steps.map(|step| AppendRequest { step: Some(step) }).into();
        StreamReadsRequest {
            id,
            read: Some(Read::Append(AppendSteps { steps })),
            ..StreamReadsRequest::default()
        }
    };
    let first = StreamReadsRequest {
        shard: account.shard,
        sends_changes: true,
        ..StreamReadsRequest::default()
    };
    let endpoint = node.store.cluster().endpoint().to_owned();
    let channel = Endpoint::from_shared(endpoint.clone())
        .unwrap()
        .connect_lazy();
    let requests = futures::stream::iter([first, append(1, "INBOX"), append(2, "Missing")]);
    let responses = ReadStreamClient::new(channel).stream_reads(requests).await;
    let responses = responses.unwrap().into_inner();
    let mut responses: Vec<_> = responses.try_collect().await.unwrap();
    assert_eq!(responses.len(), 4);
    assert!(responses[0].takes_appends);
    responses[1..3].sort_by_key(|response| response.id);
    let Some(Found::Appended(appended)) = &responses[1].result else {
        panic!("{responses:?}");
    };
    assert_eq!((appended.uid, &responses[2].result), (1, &None));

    let config = StoreClientConfig {
        endpoints: vec![endpoint],
        ..StoreClientConfig::default()
    };
    let client = StoreClient::new(config, Channels::new(GrpcConfig::default()));
    // The first is a call, and opens the stream for the others.
    for _ in 0..5 {
        let mut upload = client.append(begin("INBOX")).unwrap();
        upload.chunk(MESSAGE.into()).await.unwrap();
        assert_eq!(upload.finish_streamed(finish.clone()).await.unwrap().uid, 1);
    }
    let state = node.open(account, "INBOX").await;
    assert_eq!(state.unseen, 1);
    let pages = client.fetch(fetch(account, state.mailbox, 1..=1)).await;
    let pages: Vec<_> = pages.unwrap().try_collect().await.unwrap();
    assert_eq!(pages[0].emails[0].body.as_deref(), Some(MESSAGE));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_readers_get_their_own_results_and_errors() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path()).await;
    let (account, mailbox) = fill(&mut node).await;
    let config = StoreClientConfig {
        endpoints: vec![node.store.cluster().endpoint().to_owned()],
        ..StoreClientConfig::default()
    };
    let client = StoreClient::new(config, Channels::new(GrpcConfig::default()));
    let client = &client;
    let read = async |byte: u8| {
        let uid = u32::from(byte);
        let pages = client.fetch(fetch(account, mailbox, uid..=uid)).await;
        let pages: Vec<_> = pages.unwrap().try_collect().await.unwrap();
        let body = pages[0].emails[0].body.clone().unwrap();
        assert!(body == [RETURN_PATH, &vec![byte; SIZE]].concat());
        let missing = client.mailbox_state(open(account, "Missing")).await;
        assert!(missing.unwrap_err().is_not_found());
    };
    // More readers than a stream takes.
    let reads = futures::stream::iter((1..=10).cycle().take(400));
    reads.for_each_concurrent(100, read).await;
    node.stop().await;
}
