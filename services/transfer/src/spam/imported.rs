//! Training after `postino import` and `postino migrate`.
//!
//! Without `--train-spam` they print an offer and never ask: a loop over accounts often runs on a
//! terminal, and a question would stop it.

use postino_classifier::Label;
use postino_types::{MailboxName, shell};
use serde::Serialize;

use super::selection::{Selection, Training};
use super::status::State;
use super::{accounts, folders};
use crate::archive::account::MailAccount;
use crate::target::Target;
use crate::{AdminError, output};

/// The `spam_training` part of a report.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum SpamTraining {
    /// Holds the command that would train the filter.
    Offered {
        offer: String,
    },
    Done(Box<Training>),
    Failed {
        error: String,
    },
}

impl SpamTraining {
    /// The offer to train from these accounts.
    pub(crate) fn offer(addresses: &[String]) -> Self {
        let accounts = match addresses {
            [one] => format!("--account {}", shell::quoted(one)),
            _ => "--all-accounts".to_owned(),
        };
        Self::Offered {
            offer: format!("postino spam train {accounts}"),
        }
    }

    /// Stores samples from these accounts, without waiting for the model.
    pub(crate) async fn run(target: &Target, addresses: &[String]) -> Self {
        match train(target, addresses).await {
            Ok(training) => Self::Done(Box::new(training)),
            Err(error) => {
                output::bad_news();
                Self::Failed {
                    error: error.to_string(),
                }
            }
        }
    }

    /// Prints the lines that follow the report. Fails if the training did.
    pub(crate) fn conclude(&self, json: bool) -> Result<(), AdminError> {
        match self {
            Self::Failed { error } => {
                let error =
                    format!("the mail is stored, but training the spam filter failed: {error}");
                output::refused(false, &error, Some("repeat the command"));
                return Err(AdminError::Shown);
            }
            _ if json => {}
            Self::Offered { offer } => output::aside(&format_args!(
                "to train the spam filter from the Junk folders and read mail, add --train-spam, or run: {offer}"
            )),
            Self::Done(training) => output::line(&training.summary()),
        }
        Ok(())
    }
}

/// Whether an imported mailbox holds spam.
pub(crate) fn is_junk(mailbox: &MailboxName) -> bool {
    folders::of_name(mailbox.as_str()) == Some(Label::Spam)
}

async fn train(target: &Target, addresses: &[String]) -> Result<Training, AdminError> {
    let (admin, mut selection) = (target.admin()?, Selection::new());
    let accounts = MailAccount::find_all(target, addresses).await?;
    accounts::select(&accounts, &mut selection).await?;
    let mut training = selection.finish();
    training.store(&admin).await?;
    training.filter = Some(State::of(&admin.spam_status().await?));
    Ok(training)
}
