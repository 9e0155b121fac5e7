//! `postino domain send-only`.

use clap::{Args, ValueEnum};
use postino_proto::admin::v1::SetSendOnlyRequest;
use postino_types::Domain;
use serde_json::json;
use tonic::Status;

use crate::target::Target;
use crate::{AdminError, details, output};

/// The arguments of `postino domain send-only`.
#[derive(Debug, Args)]
pub struct SendOnlyArgs {
    /// The hosted domain.
    domain: Domain,
    /// Without this, the command shows the state.
    state: Option<State>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum State {
    On,
    Off,
}

/// Whether a domain is send-only. One that is not hosted is not.
pub(crate) async fn is_on(target: &Target, domain: &str) -> Result<bool, AdminError> {
    Ok(details::lookup(target, format!("@{domain}"))
        .await?
        .send_only)
}

pub(super) async fn run(arguments: &SendOnlyArgs, target: &Target) -> Result<(), AdminError> {
    let domain = arguments.domain.as_str();
    let on = match arguments.state {
        Some(state) => {
            let request = SetSendOnlyRequest {
                domain: domain.to_owned(),
                on: state == State::On,
            };
            target.admin()?.set_send_only(request).await?;
            state == State::On
        }
        None => match details::lookup(target, format!("@{domain}")).await? {
            found if found.domain_is_local => found.send_only,
            _ => return Err(Status::not_found("there is no such domain").into()),
        },
    };
    let sentence = match on {
        true => format!(
            "{domain} is send-only: mail for it goes to its MX or route, and not to accounts here"
        ),
        false => format!("{domain} is not send-only: mail for it is delivered here"),
    };
    output::done(
        target.json,
        &sentence,
        &json!({ "domain": domain, "send_only": on }),
    );
    Ok(())
}
