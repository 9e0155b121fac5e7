//! Seeded ACL command sequences have the same results in Postino and with Dovecot's ACL plugin.
//!
//! deploy/docs/imap.md lists the intended differences. The sequences avoid them where a comment says so.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use postino_tests::imap::{Imap, Response};
use postino_tests::seed;
use postino_tests::sharing_model::{ANYONE, random_rights};
use postino_tests::{ALICE, BOB, PASSWORD};

use crate::imap::servers;
use crate::migration::dovecot::Dovecot;

const SEEDS: u64 = 4;
const STEPS: usize = 15;
const FLAGS: [&str; 4] = ["\\Seen", "\\Deleted", "\\Flagged", "\\Answered"];

const SETTINGS: &str = "mail_location = sdbox:~/mail\nmail_plugins = acl\n\
    protocol imap {\nmail_plugins = acl imap_acl\nmail_max_userip_connections = 0\n}\n\
    namespace others {\ntype = shared\nseparator = /\nprefix = Other Users/%%u/\n\
    location = sdbox:%%h/mail\nsubscriptions = no\nlist = children\n}\n\
    mailbox_list_index = no\n\
    service auth {\nunix_listener auth-userdb {\nuser = mail\n}\n}\n\
    plugin {\nacl = vfile::cache_secs=0\nacl_anyone = allow\nacl_shared_dict = file:%h/../shares\n}\n";

/// A user's connections to both servers. Each step makes new ones, because Dovecot caches rights.
struct Pair([Imap; 2]);

impl Pair {
    async fn login([postino, dovecot]: [SocketAddr; 2], user: &str) -> Result<Self> {
        let login = |address| Imap::login(address, user, PASSWORD);
        Ok(Self([login(postino).await?, login(dovecot).await?]))
    }

    async fn run(&mut self, command: &str) -> Result<[Response; 2]> {
        println!("{command:?}");
        let [postino, dovecot] = &mut self.0;
        Ok([
            postino.command(command).await?,
            dovecot.command(command).await?,
        ])
    }

    /// Runs a command whose results must be the same. Returns whether it succeeded.
    async fn same(&mut self, command: &str) -> Result<bool> {
        let [postino, dovecot] = self.run(command).await?;
        let (ours, theirs) = (facts(&postino), facts(&dovecot));
        ensure!(
            ours == theirs,
            "{command}\nPostino: {ours:?} {}\nDovecot: {theirs:?} {}",
            postino.tagged,
            dovecot.tagged
        );
        Ok(postino.tagged.starts_with("OK"))
    }
}

/// What a response says about rights, names, counts and flags, in a fixed order.
fn facts(response: &Response) -> BTreeSet<String> {
    let sorted = |rights: &str| String::from_iter(BTreeSet::from_iter(rights.chars()));
    let mut facts = BTreeSet::from([response.tagged[..2].to_owned()]);
    let codes = ["READ-ONLY", "READ-WRITE", "APPENDUID"].into_iter();
    facts.extend(
        codes
            .filter(|code| response.tagged.contains(code))
            .map(String::from),
    );
    for line in &response.untagged {
        let text = line.text.replace("Other Users", "~").replace('"', "");
        let flags = FLAGS.map(|flag| text.contains(flag));
        match &text.split(' ').collect::<Vec<_>>()[1..] {
            ["ACL", _, entries @ ..] => {
                // Dovecot keeps empty entries, and shows the owner's only to the owner.
                let entries = entries
                    .chunks(2)
                    .filter(|it| it[0] != ALICE && !it[1].is_empty());
                facts.extend(entries.map(|it| format!("{} {}", it[0], sorted(it[1]))));
            }
            ["MYRIGHTS", name, rights] => facts.extend([format!("{name} {}", sorted(rights))]),
            ["LISTRIGHTS", _, grantee, required, optional @ ..] => {
                facts.insert(format!(
                    "{grantee} {required} {}",
                    sorted(&optional.concat())
                ));
            }
            ["LIST", .., name] if !text.contains("\\Noselect") => {
                facts.extend([(*name).to_owned()])
            }
            ["STATUS", ..] => facts.extend([text.clone()]),
            ["OK", "[PERMANENTFLAGS", ..] => facts.extend([format!("permanent {flags:?}")]),
            [number, "FETCH", ..] => facts.extend([format!("{number} {flags:?}")]),
            _ => {}
        }
    }
    facts
}

fn flags(random: &mut Rng) -> String {
    let chosen: Vec<_> = FLAGS.into_iter().filter(|_| random.bool()).collect();
    format!("({})", chosen.join(" "))
}

fn append(random: &mut Rng, mailbox: &str) -> String {
    format!(
        "APPEND {mailbox} {} {{17+}}\r\nSubject: a\r\n\r\nb\r\n",
        flags(random)
    )
}

fn change(random: &mut Rng, mailbox: &str, grantee: &str) -> String {
    let some: String = "lrswipkxteacd"
        .chars()
        .filter(|_| random.u8(..4) == 0)
        .collect();
    match random.u8(..10) {
        0 => format!("DELETEACL {mailbox} {grantee}"),
        1 => format!("SETACL {mailbox} {grantee} {some}z"),
        2..=4 => format!("SETACL {mailbox} {grantee} +lr{some}"),
        5 | 6 => format!("SETACL {mailbox} {grantee} -p{some}"),
        _ => format!("SETACL {mailbox} {grantee} \"{}\"", random_rights(random)),
    }
}

/// Alice changes an ACL, Bob tries every command, and Alice looks at the result.
async fn step(servers: [SocketAddr; 2], random: &mut Rng, name: &str, grantee: &str) -> Result<()> {
    let mut alice = Pair::login(servers, ALICE).await?;
    alice.same(&format!("CREATE {name}")).await?;
    ensure!(alice.same(&append(random, name)).await?);
    alice.same(&change(random, name, grantee)).await?;
    ensure!(alice.same(&format!("GETACL {name}")).await?);
    ensure!(alice.same(&format!("MYRIGHTS {name}")).await?);
    ensure!(alice.same(&format!("LISTRIGHTS {name} {grantee}")).await?);

    delegate(&mut Pair::login(servers, BOB).await?, random, name, grantee).await?;

    let mut alice = Pair::login(servers, ALICE).await?;
    alice.same(&format!("GETACL {name}")).await?;
    if alice.same(&format!("GETACL {name}/child")).await? {
        ensure!(alice.same(&format!("DELETE {name}/child")).await?);
    }
    ensure!(alice.same(&format!("EXAMINE {name}")).await?);
    ensure!(alice.same("UID FETCH 1:* FLAGS").await?);
    Ok(())
}

async fn delegate(bob: &mut Pair, random: &mut Rng, name: &str, grantee: &str) -> Result<()> {
    let path = format!("Other Users/{ALICE}/{name}");
    let shared = format!("\"{path}\"");
    bob.same(&format!("LIST \"\" {shared}")).await?;
    let is_readable = bob
        .same(&format!("STATUS {shared} (MESSAGES UNSEEN)"))
        .await?;
    bob.same(&format!("GETACL {shared}")).await?;
    bob.same(&append(random, &shared)).await?;
    ensure!(bob.same(&format!("SELECT {shared}")).await? == is_readable);
    if is_readable {
        bob.same(&format!("MYRIGHTS {shared}")).await?;
        // Dovecot answers OK to a STORE or EXPUNGE that it ignores, so only their effects are compared.
        let sign = ["", "+", "-"][random.usize(..3)];
        bob.run(&format!("STORE * {sign}FLAGS {}", flags(random)))
            .await?;
        bob.run("FETCH 1 BODY[]").await?;
        bob.same("COPY * INBOX").await?;
        bob.same(&format!("COPY * {shared}")).await?;
        bob.run(["EXPUNGE", "NOOP"][random.usize(..2)]).await?;
        bob.same("UID FETCH 1:* FLAGS").await?;
        bob.same(["CLOSE", "UNSELECT"][random.usize(..2)]).await?;
    }
    if bob.same(&format!("CREATE \"{path}/child\"")).await? && random.bool() {
        bob.same(&format!("DELETE \"{path}/child\"")).await?;
    }
    bob.same(&format!("SETACL {shared} {grantee} +s")).await?;
    bob.same("STATUS INBOX (MESSAGES UNSEEN)").await.map(drop)
}

#[tokio::test]
async fn acl_commands_have_the_same_results_as_in_dovecot() -> Result<()> {
    let users = format!("{ALICE}:{{PLAIN}}{PASSWORD}\n{BOB}:{{PLAIN}}{PASSWORD}\n");
    let (mut postino, mut dovecot) =
        tokio::try_join!(servers::postino(), Dovecot::start(&users, SETTINGS))?;
    servers::until_sharing(postino.imap()).await?;
    let servers = [postino.imap(), dovecot.imap];
    for seed in 0..SEEDS {
        let (mut random, name) = (seed::case(seed), format!("s{seed}"));
        // Never both on one mailbox: in Dovecot a user's entry replaces that of anyone.
        let grantee = if seed % 4 == 3 { ANYONE } else { BOB };
        for number in 0..STEPS {
            let stepped = step(servers, &mut random, &name, grantee).await;
            stepped.with_context(|| format!("seed {seed}, step {number}"))?;
        }
    }
    tokio::try_join!(postino.stop(), dovecot.stop()).map(drop)
}
