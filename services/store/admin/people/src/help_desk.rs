//! `HelpDesk`: an account's recent logins and its vacation reply.

use postino_client::Channel;
use postino_proto::admin::v1::help_desk_client::HelpDeskClient;
use postino_proto::admin::v1::help_desk_server::HelpDesk;
use postino_proto::admin::v1::{
    GetVacationRequest, LiftThrottleRequest, LiftThrottleResponse, ListRecentLoginsRequest,
    LoginReport, SetVacationRequest, Vacation,
};
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::script_refusal::Reason;
use postino_proto::store::v1::{
    Account, ChangeScriptsRequest, ListScriptsRequest, VacationResponse,
};
use postino_store_cluster::control_or_forward;
use postino_store_raft::Group;
use postino_store_request::lookup;
use tonic::{Request, Response, Status};

use crate::PeopleAdmin;

/// The start of the year 10000, which JMAP's dates cannot express.
const END_OF_DATES_MS: i64 = 253_402_300_800_000;

impl PeopleAdmin {
    fn help_desk_at(&self, endpoint: &str) -> Result<HelpDeskClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(HelpDeskClient::new)
    }

    pub(crate) async fn helped_account(
        &self,
        control: &Group,
        address: &str,
    ) -> Result<Account, Status> {
        let owner = lookup::owner(&self.shards, control, address).await?;
        Ok(Account::on(owner.account, owner.shard))
    }
}

fn shown(stored: VacationResponse) -> Vacation {
    let time = |ms: i64| u64::try_from(ms).unwrap_or(0);
    Vacation {
        enabled: stored.enabled,
        from_ms: stored.from_ms.map(time),
        to_ms: stored.to_ms.map(time),
        subject: stored.subject.unwrap_or_default(),
        text: stored.text_body.unwrap_or_default(),
        has_html: stored.html_body.is_some(),
    }
}

fn replaced(old: VacationResponse, new: SetVacationRequest) -> Result<VacationResponse, Status> {
    let time = |ms: u64| {
        let ms = i64::try_from(ms).ok().filter(|ms| *ms < END_OF_DATES_MS);
        ms.ok_or_else(|| Status::invalid_argument("the date is too far in the future"))
    };
    let from_ms = new.from_ms.map(time).transpose()?;
    let to_ms = new.to_ms.map(time).transpose()?;
    if from_ms.zip(to_ms).is_some_and(|(from, to)| to <= from) {
        return Err(Status::invalid_argument("the end must be after the start"));
    }
    if new.subject.contains(['\r', '\n']) {
        return Err(Status::invalid_argument("the subject must be one line"));
    }
    // Senders would see the old HTML instead of the new text.
    let is_same_text = old.text_body.unwrap_or_default() == new.text;
    let html_body = old.html_body.filter(|_| is_same_text);
    if new.enabled && new.text.trim().is_empty() && html_body.is_none() {
        return Err(Status::invalid_argument("the vacation reply needs a text"));
    }
    if new.enabled && new.to_ms.is_some_and(|to| to <= postino_clock::now_ms()) {
        let why = "the end of the vacation reply is in the past; set a later one";
        return Err(Status::invalid_argument(why));
    }
    Ok(VacationResponse {
        enabled: new.enabled,
        from_ms,
        to_ms,
        subject: Some(new.subject).filter(|it| !it.is_empty()),
        text_body: Some(new.text).filter(|it| !it.is_empty()),
        html_body,
    })
}

#[tonic::async_trait]
impl HelpDesk for PeopleAdmin {
    async fn list_recent_logins(
        &self,
        request: Request<ListRecentLoginsRequest>,
    ) -> Result<Response<LoginReport>, Status> {
        let (group, request) = control_or_forward!(self, request, help_desk_at.list_recent_logins);
        let account = self.helped_account(&group, &request.address).await?;
        let report = self.identity.recent_logins(account).await?;
        Ok(Response::new(report))
    }

    async fn lift_throttle(
        &self,
        request: Request<LiftThrottleRequest>,
    ) -> Result<Response<LiftThrottleResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, help_desk_at.lift_throttle);
        let account = self.helped_account(&group, &request.address).await?;
        let lifted = self.identity.lift_throttle(account, &request.client);
        let clients = lifted.await?;
        Ok(Response::new(LiftThrottleResponse { clients }))
    }

    async fn get_vacation(
        &self,
        request: Request<GetVacationRequest>,
    ) -> Result<Response<Vacation>, Status> {
        let (group, request) = control_or_forward!(self, request, help_desk_at.get_vacation);
        let account = Some(self.helped_account(&group, &request.address).await?);
        let set = self.everywhere.list_scripts(ListScriptsRequest { account });
        let stored = set.await?.vacation.unwrap_or_default();
        Ok(Response::new(shown(stored)))
    }

    async fn set_vacation(
        &self,
        request: Request<SetVacationRequest>,
    ) -> Result<Response<Vacation>, Status> {
        let (group, request) = control_or_forward!(self, request, help_desk_at.set_vacation);
        let account = Some(self.helped_account(&group, &request.address).await?);
        let set = self.everywhere.list_scripts(ListScriptsRequest { account });
        let set = set.await?;
        let vacation = replaced(set.vacation.unwrap_or_default(), request)?;
        let change = ChangeScriptsRequest {
            account,
            changes: vec![Change::Vacation(vacation.clone()).into()],
            if_version: Some(set.version),
        };
        match self.everywhere.change_scripts(change).await?.refusal {
            None => Ok(Response::new(shown(vacation))),
            Some(it) if it.reason() == Reason::TooLarge => Err(Status::invalid_argument(it.cause)),
            Some(it) => Err(Status::failed_precondition(it.cause)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_html_of_a_vacation_reply_stays_until_its_text_changes() {
        let old = VacationResponse {
            text_body: Some("Away".into()),
            html_body: Some("<b>Away</b>".into()),
            ..VacationResponse::default()
        };
        for (text, has_html) in [("Away", true), ("Ill", false)] {
            let new = SetVacationRequest {
                text: text.into(),
                ..SetVacationRequest::default()
            };
            let new = replaced(old.clone(), new).unwrap();
            assert_eq!(shown(new).has_html, has_html);
        }
    }
}
