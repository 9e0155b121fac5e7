//! Random histories of a site's files. Mirroring each version in turn must end like importing only the last one
//! into another domain, and like Postfix and Dovecot with the last one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::File;
use std::time::UNIX_EPOCH;

use anyhow::{Result, ensure};
use fastrand::Rng;
use futures::future::try_join_all;
use postino_tests::imap::Imap;
use postino_tests::program::{run, run_with};
use postino_tests::{Postino, seed};

use super::{command, expect, recipients, write};
use crate::migration::dovecot::{Dovecot, hash};

/// Histories that share the files, each in its own domain. `$POSTINO_HISTORIES` sets another number.
const HISTORIES: u64 = 3;
const VERSIONS: usize = 4;
const NAMES: usize = 6;
const PASSWORDS: [&str; 2] = ["first-password", "second-password"];
const SCHEMES: [&str; 3] = ["PLAIN", "SSHA256", "SHA256-CRYPT"];

#[derive(Clone, Default)]
struct Name {
    /// The line of the passwd-file, after the address.
    login: Option<String>,
    /// `%D` stands for the domain. A name leads only to itself and to later names, so there is no loop.
    targets: Vec<String>,
    /// An account is never removed, so its name does not become an alias.
    was_account: bool,
}

impl Name {
    fn is_left_over(&self) -> bool {
        self.was_account && self.login.is_none()
    }
}

struct Site {
    random: Rng,
    names: Vec<Name>,
    has_catch_all: bool,
}

impl Site {
    fn change(&mut self, hashes: &[String]) {
        let random = &mut self.random;
        self.has_catch_all = random.u8(..3) == 0;
        let mut reachable = vec!["x@far.test".to_owned(), "y@far.test".to_owned()];
        for (number, name) in self.names.iter_mut().enumerate().rev() {
            let (own, hash) = (
                format!("n{number}@%D"),
                &hashes[random.usize(..hashes.len())],
            );
            match random.u8(..12) {
                0..=2 => name.login = Some(hash.clone()),
                3 if name.was_account => name.login = Some(format!("!{hash}")),
                4 if name.was_account => name.login = Some(format!("{hash}::::::nologin")),
                5 => name.login = None,
                _ => {}
            }
            name.was_account |= name.login.is_some();
            if random.bool() {
                let count = random.usize(..3);
                name.targets = random.choose_multiple(reachable.iter().cloned(), count);
                name.targets.extend(random.bool().then(|| own.clone()));
            }
            let is_account = name.login.is_some();
            name.targets
                .retain(|it| reachable.contains(it) || is_account && *it == own);
            if name.is_left_over() {
                name.targets.clear();
                continue;
            }
            // Postfix's catch-all would take the account's mail.
            if is_account && self.has_catch_all && name.targets.is_empty() {
                name.targets.push(own.clone());
            }
            if is_account || self.has_catch_all || !name.targets.is_empty() {
                reachable.push(own);
            }
        }
    }

    /// The passwd-file and two virtual tables.
    fn files(&self, domain: &str) -> Result<[String; 3]> {
        let mut files = [
            "admin@%D:{PLAIN}admin-password\n".to_owned(),
            "%D anything\n".to_owned(),
            "admin@%D admin@%D\n".to_owned(),
        ];
        for (number, name) in self.names.iter().enumerate() {
            if let Some(login) = &name.login {
                writeln!(files[0], "n{number}@%D:{login}")?;
            }
            if !name.targets.is_empty() {
                writeln!(
                    files[1 + number % 2],
                    "n{number}@%D {}",
                    name.targets.join(", ")
                )?;
            }
        }
        if self.has_catch_all {
            files[2] += "@%D all@far.test\n";
        }
        Ok(files.map(|text| text.replace("%D", domain)))
    }
}

fn domain(kind: &str, number: usize) -> String {
    format!("{kind}{number}.test")
}

fn joined(sites: &[Site], kind: &str) -> Result<[String; 3]> {
    let mut all = [const { String::new() }; 3];
    for (number, site) in sites.iter().enumerate() {
        for (all, text) in all.iter_mut().zip(site.files(&domain(kind, number))?) {
            *all += &text;
        }
    }
    Ok(all)
}

/// Imports the present version into the domains of one kind, and returns the warnings about accounts.
async fn mirror(postino: &Postino, sites: &[Site], kind: &str) -> Result<String> {
    for (number, text) in joined(sites, kind)?.iter().enumerate() {
        write(postino, &format!("{kind}.{number}"), text)?;
    }
    let accounts = command(postino, &format!("account import ~/{kind}.0 --mirror")).await?;
    let warnings = accounts.stderr.clone();
    accounts.success()?;
    let aliases = format!("alias import ~/{kind}.1 ~/{kind}.2 --mirror --yes");
    expect(postino, &aliases, 0, &[]).await?;
    Ok(warnings)
}

/// The entries that `postmap -q` finds in the history's tables.
async fn postfix_entries(postino: &Postino, keys: &str) -> Result<BTreeMap<String, String>> {
    // Postfix waits for a new main.cf to age.
    File::open(write(postino, "main.cf", "")?)?.set_modified(UNIX_EPOCH)?;
    let directory = postino.data().with_file_name("");
    let directory = directory.to_string_lossy();
    let [first, second] = [1, 2].map(|it| format!("texthash:{directory}history.{it}"));
    let arguments = ["-c", &directory, "-q", "-", &first, &second];
    let found = run_with("/usr/sbin/postmap", &arguments, keys.as_bytes())
        .await?
        .success()?;
    let pairs = found.lines().filter_map(|line| line.split_once('\t'));
    Ok(pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect())
}

/// The recipients by virtual(5).
fn expand(address: &str, entries: &BTreeMap<String, String>, passwd: &str) -> BTreeSet<String> {
    let catch_all = &address[address.find('@').unwrap_or(0)..];
    let Some(targets) = entries.get(address).or(entries.get(catch_all)) else {
        let exists = catch_all == "@far.test" || passwd.contains(&format!("\n{address}:"));
        return exists.then(|| address.to_owned()).into_iter().collect();
    };
    let expanded = targets
        .split(", ")
        .flat_map(|target| match target == address {
            true => BTreeSet::from([target.to_owned()]),
            false => expand(target, entries, passwd),
        });
    expanded.collect()
}

pub(super) async fn end_like_their_last_version(postino: &Postino) -> Result<()> {
    let count = std::env::var("POSTINO_HISTORIES").map_or(Ok(HISTORIES), |it| it.parse())?;
    println!("PROPTEST_RNG_SEED={}", seed::selected().unwrap_or(0));
    let mut sites = Vec::from_iter((0..count).map(|number| Site {
        random: seed::case(number),
        names: vec![Name::default(); NAMES],
        has_catch_all: false,
    }));
    let mut hashes = Vec::new();
    for scheme in SCHEMES {
        for password in PASSWORDS {
            hashes.push(hash(scheme, password).await?);
        }
    }
    let domains = (0..sites.len()).flat_map(|it| [domain("history", it), domain("last", it)]);
    write(
        postino,
        "domains.toml",
        &format!("domains = {:?}", Vec::from_iter(domains)),
    )?;
    expect(postino, "apply ~/domains.toml", 0, &[]).await?;

    let mut warnings = String::new();
    for version in 0..VERSIONS {
        for site in &mut sites {
            site.change(&hashes);
        }
        println!(
            "version {version}:\n{}",
            joined(&sites, "history")?.concat()
        );
        warnings = mirror(postino, &sites, "history").await?;
        // A login that succeeds replaces the imported hash.
        for number in 0..sites.len() {
            let user = format!("n{version}@{}", domain("history", number));
            Imap::login(postino.imap(), &user, PASSWORDS[0]).await.ok();
        }
    }
    mirror(postino, &sites, "last").await?;
    compare(postino, &sites, &warnings).await?;
    for line in [
        "account import ~/history.0",
        "alias import ~/history.1 ~/history.2",
    ] {
        let again = command(postino, &format!("{line} --mirror"))
            .await?
            .success()?;
        let summary = again.lines().last().unwrap_or_default();
        ensure!(
            summary.starts_with("added 0")
                && !summary.contains(", changed")
                && !summary.contains("removed"),
            "{again}"
        );
    }
    Ok(())
}

async fn compare(postino: &Postino, sites: &[Site], warnings: &str) -> Result<()> {
    let [passwd, ..] = joined(sites, "history")?;
    let mut keys = String::new();
    for domain in (0..sites.len()).map(|it| domain("history", it)) {
        writeln!(keys, "@{domain}")?;
        (0..NAMES).try_for_each(|name| writeln!(keys, "n{name}@{domain}"))?;
    }
    let entries = postfix_entries(postino, &keys).await?;
    let mut users = Vec::new();
    for (number, site) in sites.iter().enumerate() {
        for (index, name) in site.names.iter().enumerate() {
            let address = format!("n{index}@{}", domain("history", number));
            if name.is_left_over() {
                ensure!(
                    warnings.contains(&format!("{address} has no valid entry")),
                    "{warnings}"
                );
                continue;
            }
            let expected = Vec::from_iter(expand(&address, &entries, &passwd)).join(" ");
            for kind in ["history", "last"] {
                let found = recipients(postino, &address.replace("history", kind)).await?;
                assert_eq!(
                    found.join(" ").replace(kind, "history"),
                    expected,
                    "{kind}: {address}"
                );
            }
            users.extend(name.was_account.then_some(address));
        }
    }
    compare_logins(postino, &passwd, &users).await
}

async fn compare_logins(postino: &Postino, passwd: &str, users: &[String]) -> Result<()> {
    let without_delays = "auth_failure_delay = 0\nservice anvil {\nunix_listener anvil-auth-penalty {\nmode = 0\n}\n}\n";
    let dovecot = Dovecot::start(passwd, without_delays).await?;
    let config = dovecot.passwd().with_file_name("dovecot.conf");
    let config = config.to_string_lossy();
    let test = async |user: &str, password: &str| -> Result<bool> {
        let arguments = ["-c", &config, "auth", "test", user, password];
        let output = run("doveadm", &arguments).await?;
        ensure!(output.text().contains("passdb: "), "{output:?}");
        // With `nologin`, the password is right, but Dovecot refuses the login.
        Ok(output.code == 0 && !output.text().contains("nologin"))
    };
    // Dovecot reports failures twice a second.
    for users in users.chunks(8) {
        let attempts = users.iter().flat_map(|user| PASSWORDS.map(|it| (user, it)));
        let verdicts = try_join_all(attempts.clone().map(|(user, it)| test(user, it))).await?;
        for ((user, password), expected) in attempts.zip(verdicts) {
            for user in [user.clone(), user.replace("history", "last")] {
                let error = Imap::login(postino.imap(), &user, password).await.err();
                let error = error.map(|it| format!("{it:#}"));
                let is_right = match &error {
                    Some(error) => !expected && error.contains("[AUTHENTICATIONFAILED]"),
                    None => expected,
                };
                assert!(is_right, "{user} with {password}: {error:?}");
            }
        }
    }
    Ok(())
}
