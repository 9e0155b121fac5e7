//! The past holders of addresses, and gone targets.
//!
//! A script was stored while each address had its first holder. Its redirects show whom a build takes for that one.

use std::fs;

use anyhow::Result;

use super::{holders, run_all, until_held_by};
use crate::release::{FAR, System};
use crate::smtp::Smtp;

/// Each of these has passed to an account that the script must not reach.
///
/// | Address | Its past holder |
/// |---|---|
/// | `removed@` | a removed account |
/// | `renamed@` | a renamed account, whose alias was then removed |
/// | `post@` | a working alias. The new holder's id is above the `last_account` that is stored as "@number". |
const REUSED: [&str; 3] = ["removed", "renamed", "post"];

pub(super) async fn fill(system: System<'_>) -> Result<()> {
    system.run("domain add names.test").await?;
    for name in ["script", "first", "second", "removed", "renamed"] {
        system
            .run(&format!("account add {name}@names.test --external"))
            .await?;
    }
    let aliases = "alias add role@names.test first@names.test
        alias add post@names.test first@names.test
        alias add gone@names.test removed@names.test
        alias add follows@names.test renamed@names.test
        domain add borrowed.test
        domain alias add borrowed.test names.test";
    run_all(system, aliases).await?;
    let redirect = |name: &&str| format!("redirect \"{name}@names.test\";\r\n");
    let script = String::from_iter(REUSED.iter().chain(&["role"]).map(redirect));
    let file = tempfile::NamedTempFile::new()?;
    fs::write(file.path(), script + "keep;\r\n")?;
    let file = file.path().display();
    system
        .run(&format!(
            "sieve put script@names.test {file} --name main --activate"
        ))
        .await?;

    // role@ passes to an account that is not above its "@number".
    let changes = "account remove removed@names.test
        account rename renamed@names.test new@names.test
        alias remove renamed@names.test
        alias remove post@names.test
        alias remove role@names.test
        alias add role@names.test second@names.test
        domain alias remove borrowed.test";
    run_all(system, changes).await?;
    for name in REUSED {
        system
            .run(&format!("account add {name}@names.test --external"))
            .await?;
    }
    Ok(())
}

pub(super) async fn check(system: System<'_>) -> Result<()> {
    let reached = ["script@names.test", "second@names.test"];
    system.send(FAR, "script@names.test", "redirected").await?;
    until_held_by(system, "redirected", &reached).await?;
    system.send(FAR, "follows@names.test", "followed").await?;
    until_held_by(system, "followed", &["new@names.test"]).await?;
    // Other redirects would have arrived by now.
    assert_eq!(holders(system, "redirected").await?, reached);

    let mut client = Smtp::greet(system.address("smtp")?).await?;
    client.expect(&format!("MAIL FROM:<{FAR}>"), 250).await?;
    client
        .expect("RCPT TO:<gone@names.test>", 550)
        .await
        .map(drop)
}
