//! `postino account limits`: an account's own limits on remote recipients.

use std::str::FromStr;

use clap::Args;
use postino_client::{AdminClient, CallError};
use postino_proto::admin::v1::SetSendingLimitRequest;
use postino_proto::store::v1::SendingLimit;
use serde_json::{Value, json};

use super::show;
use crate::target::Target;
use crate::{AdminError, output};

/// The arguments of `postino account limits`.
#[derive(Debug, Args)]
pub struct AccountLimitsArgs {
    /// The account's address.
    address: String,
    /// The remote recipients within an hour. "default" is ingress.rates.user_recipients_per_hour.
    #[arg(long, value_name = "NUMBER|none|default")]
    hourly_recipients: Option<Limit>,
    /// The remote recipients within 24 hours. "default" is ingress.rates.user_recipients_per_day.
    #[arg(long, value_name = "NUMBER|none|default")]
    daily_recipients: Option<Limit>,
}

/// One value of a [`SendingLimit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limit(Option<u32>);

impl FromStr for Limit {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match (text, text.parse::<u32>()) {
            ("default", _) => Ok(Self(None)),
            ("none", _) => Ok(Self(Some(0))),
            (_, Ok(number)) if number > 0 => Ok(Self(Some(number))),
            _ => Err("a limit is a number from 1 to 4294967295, \"none\" or \"default\""),
        }
    }
}

/// `old` with the values that are given.
pub(crate) fn changed(
    old: SendingLimit,
    hourly: Option<Limit>,
    daily: Option<Limit>,
) -> SendingLimit {
    SendingLimit {
        per_hour: hourly.map_or(old.per_hour, |it| it.0),
        per_day: daily.map_or(old.per_day, |it| it.0),
    }
}

/// A value as the command takes it.
pub(crate) fn shown(limit: Option<u32>) -> Value {
    match limit {
        None => json!("default"),
        Some(0) => json!("none"),
        Some(number) => json!(number),
    }
}

pub(crate) fn phrase(limit: SendingLimit) -> String {
    let [hour, day] = [limit.per_hour, limit.per_day].map(|it| output::cell(&shown(it)));
    format!("hourly recipients {hour}, daily recipients {day}")
}

pub(crate) async fn set(
    admin: &AdminClient,
    address: String,
    limit: SendingLimit,
) -> Result<(), CallError> {
    let request = SetSendingLimitRequest {
        address,
        per_hour: limit.per_hour,
        per_day: limit.per_day,
    };
    admin.set_sending_limit(request).await?;
    Ok(())
}

/// Changes the limits that the arguments name, and prints both.
pub(crate) async fn run(target: &Target, arguments: AccountLimitsArgs) -> Result<(), AdminError> {
    let entry = show::find(target, &arguments.address).await?;
    let (hourly, daily) = (arguments.hourly_recipients, arguments.daily_recipients);
    let limit = changed(entry.sending_limit.unwrap_or_default(), hourly, daily);
    if hourly.or(daily).is_some() {
        set(&target.admin()?, entry.address.clone(), limit).await?;
    }
    let result = json!({
        "address": entry.address,
        "hourly_recipients": shown(limit.per_hour),
        "daily_recipients": shown(limit.per_day),
    });
    output::done(
        target.json,
        &format!("{}: {}", entry.address, phrase(limit)),
        &result,
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_shown_as_it_is_written() {
        for text in ["default", "none", "20"] {
            let Limit(limit) = text.parse().unwrap();
            assert_eq!(output::cell(&shown(limit)), text);
        }
        for text in ["0", "-1", "", "1.5", "4294967296"] {
            assert!(text.parse::<Limit>().is_err(), "{text}");
        }
    }
}
