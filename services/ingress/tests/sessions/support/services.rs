//! The gRPC services of the scripted node.

use std::pin::Pin;

use futures::{Stream, StreamExt};
use postino_proto::mail::v1::Recipient;
use postino_proto::routing::v1::resolve_response::Verdict;
use postino_proto::routing::v1::routing_server::{Routing, RoutingServer};
use postino_proto::routing::v1::{
    CheckSenderRequest, CheckSenderResponse, ExplainAddressRequest, ExplainAddressResponse,
    OldServer, ProbeOldServerRequest, Refusal, ResolveRequest, ResolveResponse, Targets,
};
use postino_proto::store::v1::directory_question::About;
use postino_proto::store::v1::directory_reads_server::{DirectoryReads, DirectoryReadsServer};
use postino_proto::store::v1::directory_server::{Directory, DirectoryServer};
use postino_proto::store::v1::mail_store_server::{MailStore, MailStoreServer};
use postino_proto::store::v1::records_server::{Records, RecordsServer};
use postino_proto::store::v1::shard_events_server::{ShardEvents, ShardEventsServer};
use postino_proto::store::v1::spool_server::{Spool, SpoolServer};
use postino_proto::store::v1::*;
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

use super::missing::missing;
use super::{Accepted, Act, Node};

type Answer<T> = Result<Response<T>, Status>;
type Items<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

pub(super) fn routes(node: &Node) -> Routes {
    Routes::new(SpoolServer::new(node.clone()))
        .add_service(MailStoreServer::new(node.clone()))
        .add_service(DirectoryServer::new(node.clone()))
        .add_service(DirectoryReadsServer::new(node.clone()))
        .add_service(RecordsServer::new(node.clone()))
        .add_service(ShardEventsServer::new(node.clone()))
        .add_service(RoutingServer::new(node.clone()))
}

#[tonic::async_trait]
impl Routing for Node {
    async fn resolve(&self, request: Request<ResolveRequest>) -> Answer<ResolveResponse> {
        let ResolveRequest {
            recipient,
            authenticated_account,
            announced,
            ..
        } = request.into_inner();
        if recipient.starts_with("broken@") {
            return Err(Status::internal("no directory"));
        }
        if recipient.starts_with("slow@") {
            tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        }
        let known = self.state().recipients.get(&recipient).cloned();
        let refuse = |code, status: &str, text: &str| {
            Verdict::Refusal(Refusal {
                code,
                enhanced_status: status.to_owned(),
                text: text.to_owned(),
            })
        };
        let verdict = match known {
            // There is room for 1000 octets.
            _ if recipient == "small@example.org" && announced > Some(1000) => {
                refuse(452, "4.2.2", "Full")
            }
            Some(target) => Verdict::Targets(Targets {
                recipients: vec![target],
            }),
            None if recipient.ends_with("@example.org") => refuse(550, "5.1.1", "No such user"),
            None if authenticated_account == 0 => refuse(550, "5.7.1", "Relaying denied"),
            None => {
                let target = Recipient {
                    address: recipient.clone(),
                    original: recipient,
                    ..Recipient::default()
                };
                Verdict::Targets(Targets {
                    recipients: vec![target],
                })
            }
        };
        Ok(Response::new(ResolveResponse {
            verdict: Some(verdict),
            ..ResolveResponse::default()
        }))
    }

    async fn check_sender(
        &self,
        request: Request<CheckSenderRequest>,
    ) -> Answer<CheckSenderResponse> {
        let CheckSenderRequest { account, address } = request.into_inner();
        self.state().sender_checks += 1;
        if address.starts_with("broken@") {
            return Err(Status::internal("no directory"));
        }
        let allowed = account == 7 && address == "alice@example.org";
        Ok(Response::new(CheckSenderResponse { allowed }))
    }

    missing! {
        preview_resolve(ResolveRequest) -> ResolveResponse;
        probe_old_server(ProbeOldServerRequest) -> OldServer;
        explain_address(ExplainAddressRequest) -> ExplainAddressResponse;
    }
}

#[tonic::async_trait]
impl Directory for Node {
    async fn lookup(&self, request: Request<LookupRequest>) -> Answer<LookupResponse> {
        Ok(Response::new(Node::lookup(
            self,
            &request.into_inner().address,
        )))
    }

    async fn get_topology(&self, _: Request<GetTopologyRequest>) -> Answer<Topology> {
        Ok(Response::new(self.topology()))
    }

    missing! {
        announce(AnnounceRequest) -> AnnounceResponse;
        confirm_leader(ConfirmLeaderRequest) -> ConfirmLeaderResponse;
        report_unreachable(ReportUnreachableRequest) -> ReportUnreachableResponse;
    }
}

#[tonic::async_trait]
impl DirectoryReads for Node {
    async fn read(&self, request: Request<ReadDirectoryRequest>) -> Answer<ReadDirectoryResponse> {
        let request = request.into_inner();
        let answer = |question: DirectoryQuestion| {
            let mut answer = DirectoryAnswer::default();
            match question.about {
                Some(About::Address(it)) => answer.address = Some(Node::lookup(self, &it)),
                Some(About::RulesOf(_)) => answer.rules = Some(RuleScope::default()),
                _ => {}
            }
            answer
        };
        Ok(Response::new(ReadDirectoryResponse {
            version: request.since + 1,
            answers: request.questions.into_iter().map(answer).collect(),
            all_changed: true,
            ..ReadDirectoryResponse::default()
        }))
    }

    async fn probe(&self, _: Request<ProbeDirectoryRequest>) -> Answer<ProbeDirectoryResponse> {
        Ok(Response::new(ProbeDirectoryResponse {
            has_quorum: true,
            replica: None,
        }))
    }
}

#[tonic::async_trait]
impl Records for Node {
    async fn get_record(&self, request: Request<GetRecordRequest>) -> Answer<GetRecordResponse> {
        let mut response = GetRecordResponse::default();
        if request.into_inner().key == postino_proto::FEATURE_LEVEL {
            let level = postino_proto::acceptance::SLOW_COMMIT_LEVEL.to_string();
            response.record.get_or_insert_default().value = level.into_bytes().into();
        }
        Ok(Response::new(response))
    }

    missing! {
        list_records(ListStoredRecordsRequest) -> ListStoredRecordsResponse;
        put_record(PutRecordRequest) -> PutRecordResponse;
    }
}

#[tonic::async_trait]
impl ShardEvents for Node {
    async fn append_shard_events(
        &self,
        request: Request<AppendShardEventsRequest>,
    ) -> Answer<AppendEventsResponse> {
        let batch = request.into_inner().batch.unwrap_or_default();
        self.state().events.extend(batch.events);
        Ok(Response::new(AppendEventsResponse {}))
    }

    missing! {
        get_last_cursor(GetLastCursorRequest) -> GetLastCursorResponse;
        read_shard_events(ReadShardEventsRequest) -> EventPage;
        read_timelines(ReadTimelinesRequest) -> ReadTimelinesResponse;
    }
}

#[tonic::async_trait]
impl Spool for Node {
    type FollowStream = Items<FollowEvent>;
    type ReadBodyStream = Items<BodyChunk>;

    async fn accept(&self, request: Request<Streaming<AcceptRequest>>) -> Answer<AcceptResponse> {
        use accept_request::Step;
        let act = self.state().accepts.pop_front();
        if let Some(Act::Refuse(status)) = act {
            return Err(status);
        }
        let mut steps = request.into_inner();
        let mut letter = Accepted {
            queue_id: String::new(),
            body: Vec::new(),
            chunks: 0,
            finish: AcceptFinish::default(),
        };
        while let Some(step) = steps.next().await {
            match step?.step {
                Some(Step::Begin(begin)) => letter.queue_id = begin.queue_id,
                Some(Step::Chunk(chunk)) => {
                    letter.body.extend_from_slice(&chunk);
                    letter.chunks += 1;
                }
                Some(Step::Finish(finish)) => {
                    letter.finish = finish;
                    self.state().letters.push(letter.clone());
                    return match act {
                        Some(Act::ReadThenRefuse(status)) => Err(status),
                        Some(Act::Commit(time)) => {
                            tokio::time::sleep(time).await;
                            Ok(Response::new(AcceptResponse {
                                tracked: true,
                                ..AcceptResponse::default()
                            }))
                        }
                        _ => Ok(Response::new(AcceptResponse::default())),
                    };
                }
                None => return Err(Status::unimplemented("no test needs it")),
            }
        }
        Err(Status::invalid_argument("no finish"))
    }

    async fn resolve_accept(
        &self,
        request: Request<ResolveAcceptRequest>,
    ) -> Answer<ResolveAcceptResponse> {
        if std::mem::take(&mut self.state().fails_resolve) {
            return Err(Status::failed_precondition("no quorum"));
        }
        let id = request.into_inner().queue_id;
        let is_here = self.letters().iter().any(|letter| letter.queue_id == id);
        let accepted = is_here.then(AcceptResponse::default);
        Ok(Response::new(ResolveAcceptResponse { accepted }))
    }

    missing! {
        settle(SettleRequest) -> SettleResponse;
        list_due(ListDueRequest) -> ListDueResponse;
        follow(FollowRequest) -> Self::FollowStream;
        get_letter(GetLetterRequest) -> Letter;
        read_body(ReadLetterBodyRequest) -> Self::ReadBodyStream;
        acquire_lease(AcquireLeaseRequest) -> AcquireLeaseResponse;
        renew_lease(RenewLeaseRequest) -> RenewLeaseResponse;
        release_lease(ReleaseLeaseRequest) -> ReleaseLeaseResponse;
        list_letters(ListLettersRequest) -> ListLettersResponse;
        retry_now(RetryNowRequest) -> RetryNowResponse;
    }
}

#[tonic::async_trait]
impl MailStore for Node {
    type ListMessagesStream = Items<MessagePage>;
    type GetEmailsStream = Items<EmailPage>;
    type ReadMessageStream = Items<BodyChunk>;
    type WatchStream = Items<WatchEvent>;
    type HoldMaildropStream = Items<HoldMaildropEvent>;

    async fn get_credential(
        &self,
        _: Request<GetCredentialRequest>,
    ) -> Answer<GetCredentialResponse> {
        Ok(Response::new(GetCredentialResponse {
            credential: self.state().credential.clone(),
        }))
    }

    missing! {
        deliver(Streaming<DeliverRequest>) -> DeliverResponse;
        check_room(CheckRoomRequest) -> CheckRoomResponse;
        list_mailboxes(ListMailboxesRequest) -> ListMailboxesResponse;
        create_mailbox(CreateMailboxRequest) -> CreateMailboxResponse;
        delete_mailbox(DeleteMailboxRequest) -> DeleteMailboxResponse;
        rename_mailbox(RenameMailboxRequest) -> RenameMailboxResponse;
        set_subscription(SetSubscriptionRequest) -> SetSubscriptionResponse;
        open_mailbox(OpenMailboxRequest) -> MailboxState;
        list_uids(ListUidsRequest) -> ListUidsResponse;
        list_messages(ListMessagesRequest) -> Self::ListMessagesStream;
        get_emails(GetEmailsRequest) -> Self::GetEmailsStream;
        read_message(ReadMessageRequest) -> Self::ReadMessageStream;
        store_flags(StoreFlagsRequest) -> StoreFlagsResponse;
        copy_messages(CopyMessagesRequest) -> CopyMessagesResponse;
        move_messages(MoveMessagesRequest) -> MoveMessagesResponse;
        expunge(ExpungeRequest) -> ExpungeResponse;
        append(Streaming<AppendRequest>) -> AppendResponse;
        watch(WatchRequest) -> Self::WatchStream;
        hold_maildrop(HoldMaildropRequest) -> Self::HoldMaildropStream;
    }
}
