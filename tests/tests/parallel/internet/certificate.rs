//! The certificate that Postino obtains by ACME, and the MTA-STS policy that depends on it.

use anyhow::{Result, ensure};
use postino_tests::DOMAIN;
use postino_tests::program::run;

use crate::internet::world::{HOST, World};

/// Later steps show that port 25 has the certificate too: Postfix sends only after verifying it.
pub(crate) async fn the_policy_is_served_with_a_certificate_from_pebble(
    world: &World,
) -> Result<()> {
    let pebble = &world.pebble;
    for name in ["mail", "mta-sts", "autoconfig", "autodiscover"] {
        let name = format!("{name}.{DOMAIN}");
        pebble.certificate(pebble.web, &name).await?;
    }
    let submissions = world.postino.address("submissions");
    pebble.certificate(submissions, HOST).await?;

    let url = format!("https://mta-sts.{DOMAIN}/.well-known/mta-sts.txt");
    let root = pebble.root.to_string_lossy();
    let fetch = ["-sSf", "--noproxy", "*", "--cacert", &root, &url];
    let policy = run("curl", &fetch).await?.success()?;
    for line in ["version: STSv1", "mode: enforce", &format!("mx: {HOST}")] {
        ensure!(policy.lines().any(|found| found == line), "{policy}");
    }
    Ok(())
}
