//! What may be built in: the licences of all dependencies, and packages that stay out.

use anyhow::{Context, Result};
use cargo_metadata::MetadataCommand;
use postino_tests::process::top;
use spdx::{Expression, ParseMode};

/// Licences that ask for no more than a notice. Of several that one may choose from, one is enough.
const PERMISSIVE: [&str; 12] = [
    "Apache-2.0",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "bzip2-1.0.6",
    "CC0-1.0",
    // Data: the root certificates of some platforms.
    "CDLA-Permissive-2.0",
    "ISC",
    "MIT",
    "Unicode-3.0",
    "Unlicense",
    "Zlib",
];

/// The HTML sanitiser's dependencies under MPL-2.0, which covers only their own files. They are used
/// unmodified.
const UNMODIFIED_MPL: [&str; 2] = ["cssparser", "dtoa-short"];

/// Packages that must not come in, and why.
const BANNED: [(&str, &str); 5] = [
    ("openssl-sys", "TLS is rustls with aws-lc-rs"),
    ("native-tls", "TLS is rustls with aws-lc-rs"),
    (
        "smtp-proto",
        "its DATA receiver takes a smuggled end of data",
    ),
    ("mail-send", "outbound SMTP is services/lib/smtp"),
    ("imap-codec", "IMAP is services/lib/imap"),
];

/// The packages of Cargo.lock, on whichever system they are used.
fn packages() -> Result<Vec<cargo_metadata::Package>> {
    let metadata = MetadataCommand::new()
        .manifest_path(top().join("Cargo.toml"))
        .other_options(["--locked".to_owned()])
        .exec()?;
    anyhow::ensure!(metadata.packages.len() > 100, "these are not all");
    Ok(metadata.packages)
}

/// Why a licence is not permissive; an expression as Cargo.toml has it (SPDX, or with slashes).
fn objection(licence: &str) -> Option<String> {
    let Ok(expression) = Expression::parse_mode(licence, ParseMode::LAX) else {
        return Some(format!("{licence:?} is no SPDX expression"));
    };
    let permissive = expression.evaluate(|required| {
        let id = required.license.id();
        id.is_some_and(|id| PERMISSIVE.contains(&id.name))
    });
    (!permissive).then(|| format!("{licence} is not permissive"))
}

#[test]
fn every_dependency_is_permissive() -> Result<()> {
    let mut objections = Vec::new();
    for package in packages()? {
        let licence = package.license.as_deref();
        let licence = licence.with_context(|| format!("{} names no licence", package.name))?;
        let is_published = package.source.as_ref().is_some_and(|it| it.is_crates_io());
        if licence == "MPL-2.0" && is_published && UNMODIFIED_MPL.contains(&package.name.as_str()) {
            continue;
        }
        objections.extend(objection(licence).map(|why| format!("{}: {why}", package.name)));
    }
    assert!(objections.is_empty(), "{objections:#?}");
    Ok(())
}

#[test]
fn what_is_banned_stays_out() -> Result<()> {
    for package in packages()? {
        let banned = BANNED.iter().find(|(name, _)| *name == *package.name);
        assert!(banned.is_none(), "{banned:?}");
    }
    Ok(())
}

#[test]
fn licences_that_ask_for_more_are_noticed() {
    for fine in ["MIT", "MIT/GPL-3.0", "(MIT OR LGPL-2.1-or-later) AND ISC"] {
        assert_eq!(objection(fine), None);
    }
    for not in [
        "AGPL-3.0-only",
        "MIT AND GPL-3.0-only",
        "MPL-2.0",
        "",
        "proprietary",
    ] {
        assert!(objection(not).is_some(), "{not:?}");
    }
}
