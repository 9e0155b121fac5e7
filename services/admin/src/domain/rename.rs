//! `postino domain rename`.

use postino_proto::admin::v1::RenameDomainRequest;
use serde_json::json;

use crate::target::Target;
use crate::{AdminError, output};

pub(super) async fn run(target: &Target, old: &str, new: &str) -> Result<(), AdminError> {
    let admin = target.admin()?;
    let request = RenameDomainRequest {
        domain: old.to_owned(),
        new_domain: new.to_owned(),
    };
    let mut progress = admin.rename_domain(request.clone()).await?;
    while !progress.done {
        if !target.json {
            let all = progress.moved + progress.remaining;
            eprintln!("{} of {all} addresses moved", progress.moved);
        }
        progress = admin.await_domain_rename(request.clone()).await?;
    }
    let sentence = format!(
        "renamed {old} to {new}; {old} is now a domain alias. For the new DNS records, run: postino domain dns {new}"
    );
    let result = json!({ "domain": new, "old_domain": old, "addresses": progress.moved });
    output::done(target.json, &sentence, &result);
    Ok(())
}
