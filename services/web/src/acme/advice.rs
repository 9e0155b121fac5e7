//! The CA's advice on when to renew (ARI, RFC 9773). One process asks; all share the answer.

use std::path::Path;
use std::time::Duration;

use instant_acme::{CertificateIdentifier, Error};
use postino_client::StoreClient;
use postino_clock::wall_ms;
use postino_tls::files;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::key_type::KeyType;
use super::records::{self, Certificate};
use super::{AcmeConfig, AcmeError, order};

const TIMEOUT: Duration = Duration::from_secs(30);
/// The longest time between two requests, whatever `Retry-After` says (RFC 9773 section 4.3.2).
const LONGEST_MS: u64 = 24 * 3_600_000;
/// The time until the next request if the CA has no ARI (section 4.3.3).
const UNSUPPORTED_MS: u64 = 6 * 3_600_000;

/// The shared record.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Advice {
    /// The certificate's identifier.
    certificate: String,
    /// When to renew; unset if the CA has not said.
    renew_ms: Option<u64>,
    /// When to ask again.
    ask_ms: u64,
    /// Consecutive failed requests.
    failures: u32,
}

/// How the CA knows a certificate (section 4.1); `None` if it has no authority key identifier.
pub(super) fn identifier(certificate: &Certificate) -> Option<CertificateIdentifier<'static>> {
    let chain = files::certificates(Path::new(""), certificate.pem.as_bytes()).ok()?;
    let identifier = CertificateIdentifier::try_from(chain.first()?).ok()?;
    Some(identifier.into_owned())
}

/// When the CA wants the certificate renewed. Asks the CA if that is due; a failure keeps its last answer.
pub(super) async fn renewal_time(
    config: &AcmeConfig,
    store: &StoreClient,
    key_type: KeyType,
    certificate: &Certificate,
) -> Result<Option<u64>, AcmeError> {
    let now = wall_ms();
    // Section 4.3: no requests about an expired certificate.
    let Some(id) = identifier(certificate).filter(|_| now < certificate.expires_ms) else {
        return Ok(None);
    };
    let record = match key_type {
        KeyType::Ecdsa => "advice",
        KeyType::Rsa => "advice-rsa",
    };
    let (key, name) = (config.key(record), id.to_string());
    let (advice, version) = records::read::<Advice>(store, &key).await?;
    let advice = advice.filter(|advice| advice.certificate == name);
    let mut advice = advice.unwrap_or_default();
    if now < advice.ask_ms {
        return Ok(advice.renew_ms);
    }
    // Recorded as a failure beforehand, so that other processes do not ask too.
    let shortest = config.retry.as_millis().min(UNSUPPORTED_MS);
    advice.certificate = name;
    advice.ask_ms = now + (shortest << advice.failures.min(20)).min(UNSUPPORTED_MS);
    advice.failures = advice.failures.saturating_add(1);
    let Some(version) = records::swap(store, &key, &advice, version).await? else {
        return Ok(advice.renew_ms);
    };
    let answer = timeout(TIMEOUT, ask(config, store, &id)).await;
    match answer.unwrap_or(Err(AcmeError::Timeout)) {
        Ok(answer) => {
            if answer.renew_ms <= now && advice.renew_ms != Some(answer.renew_ms) {
                let explanation = answer.explanation;
                tracing::info!(explanation, "the CA asks for a renewal now");
            }
            advice.renew_ms = Some(answer.renew_ms);
            advice.ask_ms = now + answer.retry_ms.clamp(shortest, LONGEST_MS);
            advice.failures = 0;
        }
        Err(AcmeError::Ca(Error::Unsupported(_))) => advice.ask_ms = now + UNSUPPORTED_MS,
        Err(error) => tracing::warn!(%error, "the CA's renewal information was not read"),
    }
    records::swap(store, &key, &advice, version).await?;
    Ok(advice.renew_ms)
}

struct Answer {
    renew_ms: u64,
    retry_ms: u64,
    explanation: Option<String>,
}

async fn ask(
    config: &AcmeConfig,
    store: &StoreClient,
    id: &CertificateIdentifier<'_>,
) -> Result<Answer, AcmeError> {
    let account = order::existing_account(config, store).await?;
    let account = account.ok_or(Error::Str("there is no account"))?;
    let (info, retry) = account.renewal_info(id).await?;
    let window = [info.suggested_window.start, info.suggested_window.end];
    let window = window.map(|time| u64::try_from(time.unix_timestamp()).unwrap_or(0) * 1000);
    let renew_ms = within(window, &id.to_string());
    Ok(Answer {
        renew_ms: renew_ms.ok_or(Error::Str("the suggested window ends before it starts"))?,
        retry_ms: retry.as_millis().try_into().unwrap_or(u64::MAX),
        explanation: info.explanation_url,
    })
}

/// A uniformly random time in the window (section 4.2), the same for each answer about one certificate.
fn within([start, end]: [u64; 2], certificate: &str) -> Option<u64> {
    let seed = u64::from_le_bytes(
        *blake3::hash(certificate.as_bytes())
            .as_bytes()
            .first_chunk()?,
    );
    Some(start + seed % (end.checked_sub(start)? + 1))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn renewals_spread_over_the_window() {
        let times = (0..200).map(|id| within([10, 19], &id.to_string()).expect("a time"));
        assert_eq!(times.collect::<BTreeSet<_>>(), (10..=19).collect());
        assert_eq!(within([19, 10], "a"), None);
    }
}
