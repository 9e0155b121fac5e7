//! After each of many seeded changes, IMAP's answers agree with the model of who may see what.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use postino_tests::imap::{Imap, Response};
use postino_tests::seed;
use postino_tests::sharing_model::{ANYONE, Model, random_rights};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};

const SEED: u64 = 4314;
const STEPS: usize = 30;
/// Of another domain, so that `anyone` does not include her.
const CAROL: &str = "carol@example.net";
/// Bob is in it through a nested group.
const STAFF: &str = "staff@example.org";
const TEAM: &str = "team@example.org";
const NAMES: [&str; 4] = ["INBOX", "A", "A/B", "C"];

/// Commands that change nothing, with the rights of which each needs one. `@` is the mailbox.
const READS: [(&str, &str); 5] = [
    ("STATUS @ (MESSAGES)", "r"),
    ("MYRIGHTS @", "lrikxa"),
    ("GETACL @", "a"),
    ("LISTRIGHTS @ anyone", "a"),
    ("EXAMINE @", "r"),
];
/// Further commands that must not tell an unshared mailbox from a missing one.
const OTHERS: [&str; 7] = [
    "SELECT @",
    "DELETE @",
    "RENAME @ Mine",
    "SETACL @ anyone l",
    "GETMETADATA @ /shared/comment",
    "SETMETADATA @ (/shared/comment \"a\")",
    "APPEND @ {6+}\r\nA: b\r\n",
];

fn shared(name: &str) -> String {
    format!("\"Other Users/{ALICE}/{name}\"")
}

fn is_ok(response: &Response) -> bool {
    response.tagged.starts_with("OK")
}

fn message(word: &str) -> Vec<u8> {
    format!("Subject: {word}\r\n\r\ntext\r\n").into_bytes()
}

/// Alice's account, and the model of it. The sessions stay open through all changes.
struct Site {
    postino: Postino,
    model: Model,
    alice: Imap,
    delegates: [(&'static str, Imap); 2],
}

impl Site {
    async fn start() -> Result<Self> {
        let postino = Postino::start().await?;
        postino.until_risen().await?;
        let file = postino.data().join("passwd");
        std::fs::write(&file, format!("{CAROL}:{{PLAIN}}{PASSWORD}\n"))?;
        postino.done(&["domain", "add", "example.net"]).await?;
        postino
            .done(&["account", "import", &file.to_string_lossy()])
            .await?;
        let mut model = Model::default();
        for (group, member) in [(TEAM, BOB), (STAFF, TEAM)] {
            postino.done(&["group", "add", group, member]).await?;
            model.groups.insert(group.into(), [member.into()].into());
        }
        let login = |user| Imap::login(postino.imap(), user, PASSWORD);
        let mut alice = login(ALICE).await?;
        // The access process learns of the feature level some moments after the store.
        let is_named = async || alice.ok("GETACL INBOX").await.ok()?.find(ALICE).map(drop);
        until("sharing is available", seconds(60), is_named).await?;
        let delegates = [(BOB, login(BOB).await?), (CAROL, login(CAROL).await?)];
        for name in &NAMES[1..] {
            alice.ok(&format!("CREATE {name}")).await?;
        }
        for line in alice.ok("LIST \"\" *").await?.untagged {
            model.create(ALICE, line.text.rsplit(' ').next().context("a name")?);
        }
        Ok(Self {
            postino,
            model,
            alice,
            delegates,
        })
    }

    /// Alice or an administrator changes a grant.
    async fn grant(&mut self, random: &mut Rng, name: &str) -> Result<()> {
        let grantee = [BOB, CAROL, STAFF, ANYONE][random.usize(..4)];
        if random.u8(..12) == 0 {
            let rights = ["l", "r", "lr", "p"][random.usize(..4)];
            self.postino
                .done(&["share", "add", ALICE, STAFF, "--rights", rights])
                .await?;
            self.model.grant(ALICE, None, STAFF, rights);
        } else {
            let rights = random_rights(random);
            self.alice
                .ok(&format!("SETACL {name} {grantee} \"{rights}\""))
                .await?;
            self.model.grant(ALICE, Some(name), grantee, &rights);
        }
        Ok(())
    }

    /// A delegate tries to add a message, to take one, and to delete and create a mailbox.
    async fn write(&mut self, random: &mut Rng, name: &str, word: String) -> Result<()> {
        let (model, (user, imap)) = (&mut self.model, &mut self.delegates[random.usize(..2)]);
        let appended = imap.append(&shared(name), &message(&word)).await?;
        ensure!(
            is_ok(&appended) == model.may(user, ALICE, name, "i"),
            "{appended:?}"
        );
        if !is_ok(&appended) {
            self.alice.append(name, &message(&word)).await?;
        }
        model.folder(ALICE, name).messages.push(word);
        if model.may(user, ALICE, name, "r") && random.bool() {
            imap.ok(&format!("SELECT {}", shared(name))).await?;
            let moved = imap.command("MOVE 1 INBOX").await?;
            ensure!(
                is_ok(&moved) == model.may(user, ALICE, name, "te"),
                "{moved:?}"
            );
            if is_ok(&moved) {
                let word = model.folder(ALICE, name).messages.remove(0);
                ensure!(imap.messages("INBOX").await?.last() == Some(&message(&word)));
            }
            imap.ok("UNSELECT").await?;
        }
        if random.u8(..6) == 0 {
            for (verb, on, right) in [("DELETE", "A/B", "x"), ("CREATE", "A", "k")] {
                let done = imap.command(&format!("{verb} {}", shared("A/B"))).await?;
                ensure!(
                    is_ok(&done) == model.may(user, ALICE, on, right),
                    "{verb}: {done:?}"
                );
                if !is_ok(&done) {
                    self.alice.ok(&format!("{verb} A/B")).await?;
                }
            }
            model.delete(ALICE, "A/B");
            model.create(ALICE, "A/B");
        }
        Ok(())
    }

    async fn step(&mut self, random: &mut Rng, number: usize) -> Result<()> {
        let name = NAMES[random.usize(..NAMES.len())];
        self.grant(random, name).await?;
        self.write(random, name, format!("word{number}")).await?;
        for (user, imap) in &mut self.delegates {
            check_list(&self.model, user, imap).await.context(*user)?;
            for name in NAMES {
                let checked = check_mailbox(&self.model, user, imap, name).await;
                checked.with_context(|| format!("{user} in {name}"))?;
            }
        }
        Ok(())
    }
}

/// The answer has the mailboxes with `l`, the levels above them, the counts of those with `r`, and no more.
async fn check_list(model: &Model, user: &str, imap: &mut Imap) -> Result<()> {
    let listed = model.with_rights(user, ALICE, "l");
    let mut expected = BTreeSet::new();
    let missing = |name: &str| format!("* LIST (\\NonExistent \\HasChildren) \"/\" {name}");
    for (name, folder) in &listed {
        expected.insert(missing("\"Other Users\""));
        expected.insert(missing(&format!("\"Other Users/{ALICE}\"")));
        if *name == "A/B" && !listed.contains_key("A") {
            expected.insert(missing(&shared("A")));
        }
        let has_child = *name == "A" && listed.contains_key("A/B");
        let children = if has_child {
            "\\HasChildren"
        } else {
            "\\HasNoChildren"
        };
        let (shown, count) = (shared(name), folder.messages.len());
        if model.may(user, ALICE, name, "r") {
            expected.insert(format!("* LIST ({children}) \"/\" {shown}"));
            expected.insert(format!("* STATUS {shown} (MESSAGES {count})"));
        } else {
            expected.insert(format!("* LIST ({children} \\Noselect) \"/\" {shown}"));
        }
    }
    let answer = imap
        .ok("LIST \"\" Other* RETURN (STATUS (MESSAGES))")
        .await?;
    let found: BTreeSet<_> = answer.untagged.into_iter().map(|line| line.text).collect();
    ensure!(
        found == expected,
        "found {found:#?}, expected {expected:#?}"
    );
    Ok(())
}

async fn check_mailbox(model: &Model, user: &str, imap: &mut Imap, name: &str) -> Result<()> {
    let rights = model.rights(user, ALICE, name);
    let others = OTHERS.into_iter().filter(|_| rights.is_empty());
    for (command, any_of) in others.map(|command| (command, "")).chain(READS) {
        let answer = imap.command(&command.replace('@', &shared(name))).await?;
        if rights.contains(|right| any_of.contains(right)) {
            ensure!(is_ok(&answer), "{command}: {answer:?}");
            if let Some(line) = answer.find("* MYRIGHTS") {
                let letters = line.text.trim_end_matches(['c', 'd']).rsplit(' ').next();
                ensure!(letters == Some(&rights), "{line:?}, expected {rights}");
            }
            continue;
        }
        let expected = match rights.contains(['l', 'r']) {
            true => "NO [NOPERM] permission denied".to_owned(),
            false => {
                imap.command(&command.replace('@', &shared("Missing")))
                    .await?
                    .tagged
            }
        };
        ensure!(
            !is_ok(&answer) && answer.untagged.is_empty() && answer.tagged == expected,
            "{command}: {answer:?}"
        );
    }
    if let Some(folder) = model.with_rights(user, ALICE, "r").get(name) {
        let expected: Vec<_> = folder.messages.iter().map(|word| message(word)).collect();
        ensure!(
            imap.messages(&shared(name)).await? == expected,
            "other messages"
        );
        let found = imap.ok("SEARCH RETURN (COUNT) TEXT word").await?;
        let count = format!(" COUNT {}", expected.len());
        ensure!(
            found
                .untagged
                .iter()
                .any(|line| line.text.ends_with(&count)),
            "{found:?}"
        );
        imap.ok("UNSELECT").await?;
    }
    Ok(())
}

#[tokio::test]
async fn imap_answers_agree_with_the_model_of_rights() -> Result<()> {
    let (mut site, mut random) = (Site::start().await?, seed::case(SEED));
    for number in 0..STEPS {
        let stepped = site.step(&mut random, number).await;
        stepped.with_context(|| format!("step {number}: {:?}", site.model))?;
    }
    site.postino.stop().await
}
