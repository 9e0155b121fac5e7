//! Builds the binary for a plain `cargo test`, which builds only the programs of the tested package.

use std::env;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use anyhow::{Context, Result, anyhow, ensure};

use crate::process::top;

/// Set by `tests/cargo.sh`. Its profile is not the manifest's, so a plain cargo would replace its binary.
const SCRIPT: &str = "POSTINO_CARGO_SH";
/// The variables in which cargo describes the tested package. Build scripts that watch them would run again.
const PACKAGE: [&str; 4] = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_", "OUT_DIR"];

/// Brings the binary up to date, once for each test program, if a plain cargo runs this test.
pub(crate) fn once() -> Result<()> {
    static OUTCOME: LazyLock<Result<()>> = LazyLock::new(build);
    OUTCOME.as_ref().copied().map_err(|it| anyhow!("{it:#}"))
}

/// TARGET/PROFILE, if the program is a test: TARGET/PROFILE/build/PACKAGE/HASH/out/NAME.
pub(crate) fn profile_folder(program: &Path) -> Option<&Path> {
    let package = program.ancestors().nth(3)?;
    let is_test = package.ends_with(concat!("build/", env!("CARGO_PKG_NAME")));
    package.ancestors().nth(2).filter(|_| is_test)
}

fn build() -> Result<()> {
    let test = env::current_exe()?;
    let (Some(cargo), Some(profile)) = (env::var_os("CARGO"), profile_folder(&test)) else {
        return Ok(());
    };
    if env::var_os(SCRIPT).is_some() {
        return Ok(());
    }
    let target = profile
        .parent()
        .context("the test is in no target directory")?;
    let mut command = Command::new(cargo);
    // With a test among the targets, the features are those of `cargo test`, and its libraries are reused.
    command.args(["build", "--workspace", "--bin=postino", "--test=quick"]);
    command.arg("--target-dir").arg(target).current_dir(top());
    if let Some(name) = profile.file_name().filter(|name| *name != "debug") {
        command.arg("--profile").arg(name);
    }
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if PACKAGE.iter().any(|prefix| text.starts_with(prefix)) {
            command.env_remove(&name);
        }
    }
    let status = command.status().context("cannot start cargo")?;
    ensure!(status.success(), "cargo cannot build the binary: {status}");
    Ok(())
}
