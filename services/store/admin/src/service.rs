//! `Admin`: what every `postino` command calls. Any node takes a call; one that does not lead the
//! control group hands it on to the one that does.

use postino_client::Channel;
use postino_proto::admin::v1::admin_client::AdminClient;
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::*;
use postino_proto::cluster::v1::ProbeOverview;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::domains_server::Domains;
use postino_proto::store::v1::*;
use postino_store_admin_base::console::removals;
use postino_store_admin_base::directory::{credential, first_credential, page_size};
use postino_store_admin_base::{admin_queue, probe};
use postino_store_admin_people::{PeopleAdmin, aliases};
use postino_store_admin_queue::removal;
use postino_store_admin_queue::trace;
use postino_store_admin_retention::RetentionAdmin;
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_db::Family;
use postino_store_directory::mover;
use postino_store_identity::app_passwords;
use postino_store_request::lookup::{self, addition_in_force, in_force};
use postino_store_request::names::{address, alias_address, domain};
use postino_store_request::pages::Pages;
use postino_store_spool::letter_filter::LetterFilter;
use postino_store_state::model::directory::{self as rows, AddressRow};
use postino_store_state::model::targets::gone_addresses;
use postino_store_state::model::{Flow, Rows, decode};
use postino_types::QueueId;
use tonic::{Code, Request, Response, Status};

/// Octets of the aliases in one answer, unless one alone has more: each may have many targets.
const ALIASES_OCTETS: usize = 512 << 10;

/// The handlers of `Admin`, which has calls for people, retention and the queue.
#[derive(Clone)]
pub struct GeneralAdmin {
    /// The handlers for accounts and aliases.
    pub people: PeopleAdmin,
    /// The handlers for deleted mail, removed accounts, retention rules and legal holds.
    pub retention: RetentionAdmin,
    pub(crate) credential_cost: CredentialCost,
    pub(crate) placer: postino_store_placement::Context,
}

impl std::ops::Deref for GeneralAdmin {
    type Target = PeopleAdmin;

    fn deref(&self) -> &PeopleAdmin {
        &self.people
    }
}

impl GeneralAdmin {
    /// A client for the node at `endpoint`.
    fn admin_at(&self, endpoint: &str) -> Result<AdminClient<Channel>, Status> {
        let max = self.shards.max_message();
        Ok(AdminClient::new(self.shards.channel_to(endpoint)?)
            .max_decoding_message_size(max)
            .max_encoding_message_size(max))
    }
}

#[tonic::async_trait]
impl Admin for GeneralAdmin {
    async fn add_domain(
        &self,
        request: Request<AddDomainRequest>,
    ) -> Result<Response<AddDomainResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.add_domain);
        let domain = domain(&request.domain)?;
        self.control(&group, Kind::AddDomain(AddDomainCommand { domain }))
            .await?;
        addition_in_force().await;
        Ok(Response::new(AddDomainResponse {}))
    }

    async fn list_domains(
        &self,
        request: Request<ListDomainsRequest>,
    ) -> Result<Response<ListDomainsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.list_domains);
        let after = match request.after_domain.as_str() {
            "" => None,
            text => Some(domain(text)?),
        };
        let limit = page_size(request.limit);
        let page = self.shards.read(&group, move |snapshot, space| {
            let mut range = rows::domains(space);
            if let Some(after) = &after {
                range = range.after(rows::domain(space, after));
            }
            let mut page = ListDomainsResponse::default();
            let visited = snapshot.visit(Family::Directory, &range, &mut |key, _| {
                let name = rows::parse_domain(space, key)?;
                if name == postino_proto::probe::DOMAIN {
                    return Ok(Flow::Continue(()));
                }
                page.more = page.domains.len() >= limit;
                if page.more {
                    return Ok(Flow::Break(()));
                }
                page.domains.push(name);
                Ok(Flow::Continue(()))
            });
            visited.map_err(broken)?;
            Ok(page)
        });
        page.await.map(Response::new)
    }

    async fn remove_domain(
        &self,
        request: Request<RemoveDomainRequest>,
    ) -> Result<Response<RemoveDomainResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.remove_domain);
        let domain = domain(&request.domain)?;
        let command = RemoveDomainCommand {
            domain: domain.clone(),
        };
        let removed = self.control(&group, Kind::RemoveDomain(command)).await;
        if removed.is_ok() {
            in_force().await;
        }
        // Also without the domain, since an earlier call may have been interrupted here.
        if removed
            .as_ref()
            .err()
            .is_none_or(|it| it.code() == Code::NotFound)
        {
            self.control(&group, removals::record(&domain)).await?;
        }
        removed?;
        Ok(Response::new(RemoveDomainResponse {}))
    }

    async fn add_account(
        &self,
        request: Request<AddAccountRequest>,
    ) -> Result<Response<AddAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.add_account);
        let asked = first_credential(request.credential)?;
        self.create_account(&group, &request.address, asked, None)
            .await
    }

    async fn get_credential_cost(
        &self,
        _: Request<GetCredentialCostRequest>,
    ) -> Result<Response<CredentialCost>, Status> {
        Ok(Response::new(self.credential_cost))
    }

    async fn list_accounts(
        &self,
        request: Request<ListAccountsRequest>,
    ) -> Result<Response<ListAccountsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.list_accounts);
        self.account_page(&group, request).await.map(Response::new)
    }

    async fn remove_account(
        &self,
        request: Request<RemoveAccountRequest>,
    ) -> Result<Response<RemoveAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.remove_account);
        let expires_ms = self
            .retention
            .remove_restorably(&group, &request.address)
            .await?;
        Ok(Response::new(RemoveAccountResponse { expires_ms }))
    }

    async fn set_password(
        &self,
        request: Request<SetPasswordRequest>,
    ) -> Result<Response<SetPasswordResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.set_password);
        let credential = credential(request.credential)?;
        let owner = lookup::login_owner(&self.shards, &group, &request.address).await?;
        let command = SetCredentialCommand {
            account: owner.account.get(),
            credential: Some(credential),
            revoke_app_passwords: request.revoke_app_passwords,
            rehash: false,
        };
        self.shards
            .propose_anywhere(owner.shard, Kind::SetCredential(command))
            .await?;
        in_force().await;
        Ok(Response::new(SetPasswordResponse {}))
    }

    async fn set_quota(
        &self,
        request: Request<SetQuotaRequest>,
    ) -> Result<Response<SetQuotaResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.set_quota);
        let owner = lookup::owner(&self.shards, &group, &request.address).await?;
        self.check_quota(&group, &request.address, request.octets)
            .await?;
        let command = SetQuotaCommand {
            account: owner.account.get(),
            octets: request.octets,
            messages: request.messages,
        };
        // Its shard decides: what that refuses is not recorded.
        self.shards
            .propose_anywhere(owner.shard, Kind::SetQuota(command))
            .await?;
        self.control(&group, Kind::RecordQuota(command)).await?;
        in_force().await;
        Ok(Response::new(SetQuotaResponse {}))
    }

    async fn add_app_password(
        &self,
        request: Request<AddAppPasswordRequest>,
    ) -> Result<Response<AddAppPasswordResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.add_app_password);
        let entry = lookup::find_account(&self.shards, &group, &request.address).await?;
        let holder = match entry.shared {
            true => app_passwords::Holder::SharedAccount,
            false => app_passwords::Holder::User,
        };
        let owner = lookup::active_owner(&entry)?;
        let password = app_passwords::add(&self.identity, owner, &request.name, holder).await?;
        Ok(Response::new(AddAppPasswordResponse {
            password: password.expose().to_owned(),
        }))
    }

    async fn list_app_passwords(
        &self,
        request: Request<ListAppPasswordsRequest>,
    ) -> Result<Response<ListAppPasswordsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.list_app_passwords);
        let owner = lookup::owner(&self.shards, &group, &request.address).await?;
        let known = app_passwords::list(&self.identity, owner)
            .await?
            .into_iter();
        let entry = |known: AppPassword| AppPasswordEntry {
            name: known.name,
            created_ms: known.created_ms,
        };
        Ok(Response::new(ListAppPasswordsResponse {
            app_passwords: known.map(entry).collect(),
        }))
    }

    async fn revoke_app_password(
        &self,
        request: Request<RevokeAppPasswordRequest>,
    ) -> Result<Response<RevokeAppPasswordResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.revoke_app_password);
        let owner = lookup::owner(&self.shards, &group, &request.address).await?;
        app_passwords::revoke(&self.identity, owner, &request.name).await?;
        Ok(Response::new(RevokeAppPasswordResponse {}))
    }

    async fn move_account(
        &self,
        request: Request<MoveAccountRequest>,
    ) -> Result<Response<MoveAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.move_account);
        let folded = address(&request.address)?;
        let command = BeginAccountMoveCommand {
            domain: folded.domain,
            local_part: folded.local_part,
            to: request.shard,
            mail_shards: self.shards.mail_shards()?,
        };
        match self
            .control(&group, Kind::BeginAccountMove(command))
            .await?
        {
            Answer::Account(entry) => {
                self.accounts.mover.wake();
                Ok(Response::new(MoveAccountResponse {
                    account: Some(entry),
                }))
            }
            answer => unexpected(&answer),
        }
    }

    async fn call_off_account_move(
        &self,
        request: Request<CallOffAccountMoveRequest>,
    ) -> Result<Response<CallOffAccountMoveResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.call_off_account_move);
        let folded = address(&request.address)?;
        let command = CallOffAccountMoveCommand {
            domain: folded.domain,
            local_part: folded.local_part,
        };
        match self
            .control(&group, Kind::CallOffAccountMove(command))
            .await?
        {
            Answer::Account(entry) => {
                self.accounts.mover.interrupt(entry.account);
                Ok(Response::new(CallOffAccountMoveResponse {
                    account: Some(entry),
                }))
            }
            answer => unexpected(&answer),
        }
    }

    async fn list_account_moves(
        &self,
        request: Request<ListAccountMovesRequest>,
    ) -> Result<Response<ListAccountMovesResponse>, Status> {
        let (group, _) = control_or_forward!(self, request, admin_at.list_account_moves);
        let moves = mover::list(&self.accounts, &group).await?;
        Ok(Response::new(ListAccountMovesResponse { moves }))
    }

    async fn add_alias(
        &self,
        request: Request<AddAliasRequest>,
    ) -> Result<Response<AddAliasResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.add_alias);
        let folded = alias_address(&request.address)?;
        if request.targets.is_empty() {
            return Err(Status::invalid_argument("an alias needs a target"));
        }
        let targets = aliases::canonical(&request.targets)?;
        let old = self.address_row(&group, &folded).await?;
        let command = SetAliasCommand {
            domain: folded.domain,
            local_part: folded.local_part,
            address: folded.address,
            targets: targets.clone(),
            if_targets: Vec::new(),
        };
        self.control(&group, Kind::SetAlias(command)).await?;
        let Some(old) = old else {
            addition_in_force().await;
            return Ok(Response::new(AddAliasResponse::default()));
        };
        in_force().await;
        let dropped = aliases::without(&old.targets, &targets);
        Ok(Response::new(AddAliasResponse { dropped }))
    }

    async fn list_aliases(
        &self,
        request: Request<ListAliasesRequest>,
    ) -> Result<Response<ListAliasesResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.list_aliases);
        let after = match request.after_address.as_str() {
            "" => None,
            text => Some(alias_address(text)?),
        };
        let only = match request.domain.as_str() {
            "" => None,
            text => Some(domain(text)?),
        };
        let limit = page_size(request.limit);
        let page = self.shards.read(&group, move |snapshot, space| {
            let mut range = match &only {
                Some(domain) => rows::addresses_of(space, domain),
                None => rows::addresses(space),
            };
            if let Some(after) = &after {
                range = range.after(rows::address(space, &after.domain, &after.local_part));
            }
            let (mut page, mut octets) = (ListAliasesResponse::default(), 0);
            let visited = snapshot.visit(Family::Directory, &range, &mut |_, value| {
                let row: AddressRow = decode(bytes::Bytes::copy_from_slice(value))?;
                if row.account != 0 {
                    return Ok(Flow::Continue(()));
                }
                octets += value.len();
                let is_full = octets > ALIASES_OCTETS && !page.aliases.is_empty();
                page.more = is_full || page.aliases.len() >= limit;
                if page.more {
                    return Ok(Flow::Break(()));
                }
                page.aliases.push(AliasEntry {
                    gone_targets: gone_addresses(snapshot, space, &row)?,
                    address: row.address,
                    targets: row.targets,
                });
                Ok(Flow::Continue(()))
            });
            visited.map_err(broken)?;
            Ok(page)
        });
        page.await.map(Response::new)
    }

    async fn remove_alias(
        &self,
        request: Request<RemoveAliasRequest>,
    ) -> Result<Response<RemoveAliasResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.remove_alias);
        let folded = alias_address(&request.address)?;
        let command = RemoveAliasCommand {
            domain: folded.domain,
            local_part: folded.local_part,
            defer_ms: if request.defer {
                aliases::DEFERRAL_MS
            } else {
                0
            },
            only_imported: request.only_imported,
        };
        self.control(&group, Kind::RemoveAlias(command)).await?;
        in_force().await;
        Ok(Response::new(RemoveAliasResponse {}))
    }

    type ListQueueStream = Pages<ListQueueResponse>;

    async fn list_queue(
        &self,
        request: Request<ListQueueRequest>,
    ) -> Result<Response<Self::ListQueueStream>, Status> {
        let ListQueueRequest { sender, domain } = request.into_inner();
        let filter = LetterFilter::new(&sender, &domain)?;
        admin_queue::list(&self.queue, filter).map(Response::new)
    }

    async fn show_letter(
        &self,
        request: Request<ShowLetterRequest>,
    ) -> Result<Response<ShowLetterResponse>, Status> {
        let letter = admin_queue::show(&self.queue, request.into_inner().queue_id).await?;
        Ok(Response::new(ShowLetterResponse {
            letter: Some(letter),
        }))
    }

    async fn trace_letter(
        &self,
        request: Request<TraceLetterRequest>,
    ) -> Result<Response<TraceLetterResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.trace_letter);
        let known = trace::tell(&self.queue, &group, request.queue_id).await?;
        Ok(Response::new(known))
    }

    async fn retry_queue(
        &self,
        request: Request<RetryQueueRequest>,
    ) -> Result<Response<RetryQueueResponse>, Status> {
        let letters = admin_queue::retry(&self.queue, request.into_inner().queue_id).await?;
        Ok(Response::new(RetryQueueResponse { letters }))
    }

    async fn remove_letters(
        &self,
        request: Request<RemoveLettersRequest>,
    ) -> Result<Response<RemoveLettersResponse>, Status> {
        let removed = removal::remove(&self.queue, request.into_inner()).await?;
        Ok(Response::new(removed))
    }

    async fn release_queue(
        &self,
        _request: Request<ReleaseQueueRequest>,
    ) -> Result<Response<ReleaseQueueResponse>, Status> {
        let letters = admin_queue::release(&self.queue).await?;
        Ok(Response::new(ReleaseQueueResponse { letters }))
    }

    async fn begin_probe(
        &self,
        request: Request<BeginProbeRequest>,
    ) -> Result<Response<BeginProbeResponse>, Status> {
        let (group, _) = control_or_forward!(self, request, admin_at.begin_probe);
        let begun = probe::begin(&self.people.directory, &group, self.credential_cost).await?;
        Ok(Response::new(begun))
    }

    async fn end_probe(
        &self,
        request: Request<EndProbeRequest>,
    ) -> Result<Response<EndProbeResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, admin_at.end_probe);
        let (queue_id, passed) = (request.queue_id.parse::<QueueId>(), request.passed);
        let queue_id = queue_id.map(|id| id.to_string()).unwrap_or_default();
        let ended = probe::end(&self.people.directory, &group, request).await;
        // Without a message or its history there is no trace, which is no failure of the probe.
        let trace = trace::trace_of(&self.queue, &queue_id).await.ok().flatten();
        let trace = trace.filter(|it| it.is_sampled());
        self.placer.record_probe(ProbeOverview {
            passed: passed && ended.is_ok(),
            queue_id,
            trace_id: trace.as_ref().map_or("", |it| it.trace_id()).to_owned(),
            ..ProbeOverview::default()
        })?;
        ended.map(|()| Response::new(EndProbeResponse { trace }))
    }
}

#[tonic::async_trait]
impl Domains for GeneralAdmin {
    async fn list_hosted(
        &self,
        request: Request<ListHostedRequest>,
    ) -> Result<Response<ListHostedResponse>, Status> {
        let request = Request::new(ListDomainsRequest {
            after_domain: request.into_inner().after,
            limit: 0,
        });
        let page = Admin::list_domains(self, request).await?.into_inner();
        Ok(Response::new(ListHostedResponse {
            domains: page.domains,
            more: page.more,
        }))
    }
}
