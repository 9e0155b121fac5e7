//! The advice of `migrate check` against the real Postfix. `tests/bench/advice.py` does the work.

use anyhow::Result;
use postino_tests::{needs, process, program};

/// Seeds of `advice_generator.py` with relay domains, several local domains, two alias tables, required TLS to a
/// relay host, a restricted port 587, and a port for applications.
const SEEDS: [&str; 5] = ["52", "54", "57", "67", "73"];

#[tokio::test]
async fn postino_with_the_advice_treats_mail_as_postfix_does() -> Result<()> {
    needs::require("root namespaces iproute2 openssl postfix dovecot-imapd dovecot-lmtpd")?;
    let script = process::top().join("tests/bench/advice.py");
    let script = script.display().to_string();
    let binary = process::binary()?.display().to_string();
    let mut arguments = vec!["-B", script.as_str(), binary.as_str()];
    arguments.extend(["--count", "1", "--seed"]);
    arguments.extend(SEEDS);
    program::run("python3", &arguments).await?.success()?;
    Ok(())
}
