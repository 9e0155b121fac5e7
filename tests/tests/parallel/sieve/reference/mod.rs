//! Generated scripts and messages must give the same actions as Dovecot's `sieve-test`.
//!
//! `POSTINO_SIEVE_CASES` sets the number of cases, and `POSTINO_SIEVE_SEED` the first seed.
//! About one case in 2,000 differs because of Dovecot 2.3: it does not check unreachable branches,
//! and it can abort at a second `duplicate` test. The default cases have neither.

mod messages;
mod scripts;

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use fastrand::Rng;
use postino_sieve::{Account, Effect, Environment, Limits, Location, Message, Script, Source};
use tempfile::TempDir;

/// A case is a message with its envelope, a script, and a script that this one may include.
struct Case {
    script: String,
    included: String,
    message: String,
    sender: &'static str,
    recipient: &'static str,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Invalid,
    RuntimeError,
    /// Each action with its flags, sorted and in lower case. A keep is a store in INBOX.
    Actions(BTreeMap<String, Vec<String>>),
}

fn pick<'a>(rng: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices[rng.usize(..choices.len())]
}

fn sorted_flags<'a>(flags: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut flags: Vec<String> = flags.map(str::to_lowercase).collect();
    flags.sort();
    flags
}

struct Included(Script);

impl Account for Included {
    fn script(&self, _: Location, name: &str) -> Option<&Script> {
        (name == "included").then_some(&self.0)
    }
}

fn postino(case: &Case) -> Result<Verdict> {
    let limits = Limits::default();
    let account = Included(Script::compile(case.included.as_bytes(), &limits)?);
    let Ok(script) = &Script::compile(case.script.as_bytes(), &limits) else {
        return Ok(Verdict::Invalid);
    };
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let outcome = postino_sieve::run(
        &[Source { name: "", script }],
        &Message::new(case.message.as_bytes(), case.sender, case.recipient),
        &Environment::new(now.try_into()?, &account),
        &limits,
    );
    if outcome.error.is_some() {
        return Ok(Verdict::RuntimeError);
    }
    let mut actions = BTreeMap::new();
    for action in outcome.actions {
        let (name, flags) = match action.effect {
            Effect::Keep { flags } => ("store INBOX".to_owned(), flags),
            Effect::FileInto(store) => (format!("store {}", store.mailbox), store.flags),
            Effect::Redirect(address) => (format!("redirect <{address}>"), Vec::new()),
            Effect::Reject { .. } => ("reject".to_owned(), Vec::new()),
            // sieve-test lists a vacation command without deciding on the reply.
            Effect::Vacation(_) | Effect::Discard => continue,
        };
        actions.insert(name, sorted_flags(flags.iter().map(String::as_str)));
    }
    Ok(Verdict::Actions(actions))
}

struct Dovecot(TempDir);

impl Dovecot {
    fn new() -> Result<Self> {
        let directory = tempfile::tempdir()?;
        // Started by root, sieve-test runs as `nobody`.
        fs::set_permissions(directory.path(), Permissions::from_mode(0o777))?;
        let user = match rustix::process::geteuid().is_root() {
            true => "mail_uid = nobody\nmail_gid = nogroup\n",
            false => "",
        };
        let home = directory.path().display();
        let settings = format!(
            "{user}base_dir = {home}/run\nstats_writer_socket_path =\nssl = no\n\
             mail_location = maildir:{home}/mail\npostmaster_address = postmaster@example.org\n\
             plugin {{\nsieve = file:{home}\nsieve_extensions = +vacation-seconds +special-use\n}}\n"
        );
        fs::write(directory.path().join("dovecot.conf"), settings)?;
        Ok(Self(directory))
    }

    fn run(&self, case: &Case) -> Result<Verdict> {
        let home = self.0.path();
        fs::write(home.join("main.sieve"), &case.script)?;
        fs::write(home.join("included.sieve"), &case.included)?;
        fs::write(home.join("message"), &case.message)?;
        let output = Command::new("sieve-test")
            .args(["-C", "-c", "dovecot.conf", "-f", case.sender])
            .args(["-a", case.recipient, "-r", case.recipient])
            .args([home.join("main.sieve"), home.join("message")])
            .current_dir(home)
            .env("HOME", home)
            .env("TZ", "UTC")
            .output()
            .context("cannot run sieve-test; see deploy/packages.sh")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        if errors.contains("final result: success") {
            parse_actions(&String::from_utf8_lossy(&output.stdout))
        } else if errors.contains("final result: failed") {
            Ok(Verdict::RuntimeError)
        } else {
            ensure!(errors.contains("failed to compile"), "{errors}");
            Ok(Verdict::Invalid)
        }
    }
}

fn parse_actions(output: &str) -> Result<Verdict> {
    let mut actions = BTreeMap::new();
    for entry in output.split("\n * ").skip(1) {
        let line = entry.lines().next().unwrap_or_default();
        let name = if let Some(mailbox) = line.strip_prefix("store message in folder: ") {
            format!("store {mailbox}")
        } else if let Some(address) = line.strip_prefix("redirect message to: ") {
            format!("redirect {address}")
        } else if line == "keep" {
            "store INBOX".to_owned()
        } else if line.starts_with("reject message") {
            "reject".to_owned()
        } else if ["discard", "track duplicate", "send vacation message:"].contains(&line) {
            continue;
        } else {
            bail!("unknown action: {entry}");
        };
        let flags = entry
            .lines()
            .find_map(|line| line.split_once("+ add IMAP flags:"));
        let flags = flags.map_or("", |(_, flags)| flags).split_whitespace();
        // An explicit keep is listed before the implicit one, which it replaces.
        actions.entry(name).or_insert_with(|| sorted_flags(flags));
    }
    Ok(Verdict::Actions(actions))
}

#[test]
fn generated_scripts_act_as_in_dovecot() -> Result<()> {
    let number = |name, default: u64| std::env::var(name).map_or(Ok(default), |text| text.parse());
    let (first, cases) = (
        number("POSTINO_SIEVE_SEED", 0)?,
        number("POSTINO_SIEVE_CASES", 300)?,
    );
    let dovecot = Dovecot::new()?;
    let (mut differences, mut completed) = (0, 0);
    for seed in first..first + cases {
        let rng = &mut Rng::with_seed(seed);
        let case = Case {
            script: scripts::script(rng),
            included: scripts::included(rng),
            message: messages::message(rng),
            sender: pick(rng, &["ann@example.net", "Dev+x@Lists.Example.NET"]),
            recipient: pick(
                rng,
                &["bob@example.org", "bob+dev@example.org", "bob+@example.org"],
            ),
        };
        let ours = postino(&case)?;
        let theirs = dovecot.run(&case).with_context(|| format!("seed {seed}"))?;
        completed += u64::from(matches!(theirs, Verdict::Actions(_)));
        if ours != theirs {
            differences += 1;
            println!(
                "=== seed {seed}, from {} to {}",
                case.sender, case.recipient
            );
            println!(
                "{}\n--- included\n{}\n--- message\n{}",
                case.script, case.included, case.message
            );
            println!("--- Postino: {ours:?}\n--- Dovecot: {theirs:?}");
        }
    }
    println!("{cases} cases, {completed} without an error, {differences} differences");
    ensure!(differences == 0, "{differences} of {cases} cases differ");
    ensure!(
        completed >= cases / 2,
        "only {completed} of {cases} scripts ran to the end"
    );
    Ok(())
}
