//! DKIM keys: an RSA and an Ed25519 key of Carol's domain.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::system::{System, arrived, message};
use super::{CAROL, FAR};
use crate::jmap::text;
use crate::postfix::Postfix;
use crate::program::run_with;
use crate::wait::seconds;
use crate::{PASSWORD, smtp};

const DOMAIN: &str = "kept.test";

/// Prints the DNS name of the key of each valid signature. The argument maps DNS names to records.
const VERIFY: &str = r#"
import json, sys, dkim
records = json.loads(sys.argv[1])
def record(name, timeout=5):
    return records.get(name.decode().rstrip("."), "").encode()
message = dkim.DKIM(sys.stdin.buffer.read())
fields = [value for name, value in message.headers if name.lower() == b"dkim-signature"]
for index, field in enumerate(fields):
    tags = dkim.util.parse_tag_value(field)
    if message.verify(index, dnsfunc=record):
        print((tags[b"s"] + b"._domainkey." + tags[b"d"]).decode())
"#;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Keys {
    /// The TXT records that the release printed, by name.
    records: BTreeMap<String, String>,
}

impl Keys {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        // `domain add` has created the RSA key.
        let generate = [
            "domain",
            "dkim",
            "generate",
            DOMAIN,
            "--algorithm",
            "ed25519",
        ];
        system.admin(&generate).await?;
        let printed = system.admin(&["domain", "dns", DOMAIN, "--json"]).await?;
        let mut records = BTreeMap::new();
        for record in serde_json::from_str::<Vec<Value>>(&printed)? {
            let name = text(&record["name"])?;
            if name.contains("._domainkey.") {
                records.insert(
                    name.trim_end_matches('.').to_owned(),
                    text(&record["value"])?,
                );
            }
        }
        ensure!(
            records.len() == 2,
            "two DKIM records are expected: {printed}"
        );
        Ok(Self { records })
    }

    /// Each key signs a new message, and dkimpy verifies it with the records of the release.
    pub(super) async fn check(&self, system: System<'_>, postfix: &Postfix) -> Result<()> {
        let sent = message(CAROL, FAR, "signed");
        let submission = system.address("submission")?;
        smtp::submit(submission, CAROL, PASSWORD, &[FAR], sent.as_bytes()).await?;
        let signed = arrived(postfix, &sent, seconds(30)).await?;
        let records = serde_json::to_string(&self.records)?;
        let verified = run_with("/usr/bin/python3", &["-c", VERIFY, &records], &signed).await?;
        let verified = verified.success()?;
        let mut verified: Vec<&str> = verified.lines().collect();
        verified.sort_unstable();
        assert_eq!(verified, self.records.keys().collect::<Vec<_>>());
        Ok(())
    }
}
