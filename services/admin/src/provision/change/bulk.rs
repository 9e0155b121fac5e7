//! Adds accounts with imported hashes a thousand in a call.

use futures::StreamExt as _;
use postino_client::CallError;
use postino_client::credential::GivenPassword;
use postino_planner::{Change, NewAccount, Report, Step};
use postino_proto::admin::v1::{AddAccountsRequest, BulkAccount};

use super::Writer;

/// Fewer accounts than this are added singly, each with its own audit record.
const FEW: usize = 100;
const ACCOUNTS_PER_CALL: usize = 1000;
const CALLS_AT_ONCE: usize = 4;

fn is_plain_import(step: &Step) -> bool {
    matches!(
        &step.change,
        Change::Account(NewAccount {
            password: Some(GivenPassword::Hashed(_)),
            name,
            disabled: false,
            ..
        }) if name.is_empty()
    )
}

impl Writer<'_> {
    /// Carries out the steps that need no other call, and returns the rest; `None` if the system has
    /// become unreachable.
    pub(super) async fn in_bulk<'s>(
        &self,
        steps: Vec<&'s Step>,
        report: &mut Report,
    ) -> Option<Vec<&'s Step>> {
        if steps.iter().filter(|it| is_plain_import(it)).count() < FEW {
            return Some(steps);
        }
        let (bulk, rest): (Vec<&Step>, Vec<&Step>) =
            steps.into_iter().partition(|it| is_plain_import(it));
        let mut calls = Vec::new();
        for steps in bulk.chunks(ACCOUNTS_PER_CALL) {
            calls.push(async move { (steps, self.add_accounts(steps).await) });
        }
        let mut results = futures::stream::iter(calls).buffered(CALLS_AT_ONCE);
        while let Some((steps, result)) = results.next().await {
            let (errors, is_unreachable) = match result {
                Ok(errors) => (errors, false),
                Err(error) => (vec![error.to_string(); steps.len()], error.is_temporary()),
            };
            for (step, error) in steps.iter().zip(errors) {
                report.unfinished -= 1;
                self.progress.add(1);
                match error.is_empty() {
                    true => report.record(step.line, step.outcome, step.subject.clone()),
                    false => report.skip(step.line, format!("{}: {error}", step.name)),
                }
            }
            if is_unreachable {
                return None;
            }
        }
        Some(rest)
    }

    /// For each step, why its account was not added, or nothing.
    async fn add_accounts(&self, steps: &[&Step]) -> Result<Vec<String>, CallError> {
        let mut request = AddAccountsRequest::default();
        for step in steps {
            if let Change::Account(NewAccount {
                password, quota, ..
            }) = &step.change
                && let Some(password) = password
            {
                let credential = password.credential(&self.params);
                let credential =
                    credential.map_err(|error| CallError::Unavailable(error.to_string()))?;
                request.accounts.push(BulkAccount {
                    address: step.name.clone(),
                    credential: Some(credential),
                    quota_octets: quota.map(|quota| quota.bytes),
                    quota_messages: quota.map(|quota| quota.messages),
                });
            }
        }
        Ok(self.admin.add_accounts(request).await?.errors)
    }
}
