//! The responses and requirements of other providers, mocked in front of SeaweedFS.

mod answers;
mod cluster;
mod network;
mod servers;

use anyhow::Result;
use postino_tests::bucket::S3;
use postino_tests::process::binary;
use postino_tests::program::{Output, run};

#[tokio::test]
async fn the_client_copes_with_other_providers() -> Result<()> {
    let s3 = S3::start().await?;
    answers::uploads_have_a_signed_checksum(&s3).await?;
    answers::create_needs_no_conditional_writes(&s3).await?;
    answers::errors_show_the_code(&s3).await?;
    answers::odd_keys_are_not_listed(&s3).await?;
    answers::a_kms_key_is_named_in_uploads(&s3).await?;
    network::a_self_signed_certificate_is_accepted(&s3).await?;
    network::the_token_goes_to_the_named_sts(&s3).await
}

#[tokio::test]
async fn bad_settings_are_refused() -> Result<()> {
    let binary = binary()?.display().to_string();
    for (name, value) in [
        ("timeout", "0s"),
        ("proxy", "proxy.test:3128"),
        ("proxy", "http://user:hunter2@proxy.test"),
        ("sts_endpoint", "sts.test"),
        ("server_side_encryption", "kms"),
        ("kms_key_id", "two words"),
        ("storage_class", "DEEP_ARCHIVE"),
    ] {
        let setting = format!("object_storage.{name}={value}");
        let output = run(&binary, &["config", "check", "--set", &setting]).await?;
        let said = output.text() + &output.stderr;
        let is_clear = said.contains(name) && said.contains("must be") && !said.contains("hunter2");
        assert!(output.code != 0 && is_clear, "{setting}: {said}");
    }
    Ok(())
}

async fn list_backups(s3: &S3, prefix: &str, more: &[(&str, &str)]) -> Result<Output> {
    command(s3, &["backup", "list", &s3.url(prefix)], more).await
}

/// Runs the binary with these variables on top of those for `s3`.
async fn command(s3: &S3, words: &[&str], more: &[(&str, &str)]) -> Result<Output> {
    let usual = s3.environment();
    let usual = usual.iter().map(|(name, value)| (*name, value.as_str()));
    let variables = usual.chain(more.iter().copied());
    let mut arguments: Vec<String> = variables.map(|(name, it)| format!("{name}={it}")).collect();
    arguments.push(binary()?.display().to_string());
    let arguments = arguments.iter().map(String::as_str);
    let arguments: Vec<&str> = arguments.chain(words.iter().copied()).collect();
    run("env", &arguments).await
}
