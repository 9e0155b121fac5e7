//! SEARCH, SORT and THREAD give the same results as Dovecot on seeded mail.

use anyhow::Result;
use fastrand::Rng;
use postino_tests::imap::Imap;
use postino_tests::seed;

use crate::imap::servers::Servers;

const SEEDS: u64 = 3;
const MESSAGES: u32 = 60;
const COMMANDS: usize = 100;

const WORDS: [&str; 10] = [
    "alpha", "Alpha", "beta", "gamma", "_delta", "café", "École", "zebra", "会議", "42",
];
const PREFIXES: [&str; 8] = [
    "",
    "",
    "",
    "Re: ",
    "RE: re: ",
    "Fwd: ",
    "[list] ",
    "[list] Re: ",
];
const ADDRESSES: [&str; 6] = [
    "ann@one.test",
    "Zed <ANN@two.test>",
    "\"Doe, Bo\" <bo@one.test>, cy@two.test",
    "=?iso-8859-1?q?=C9mile?= <emile@two.test>",
    "<_dee@one.test>",
    "bo <zz@two.test>",
];
const FLAGS: [&str; 5] = ["", "\\Seen", "\\Seen \\Flagged", "Work", "\\Deleted"];
const SORT_FIELDS: [&str; 9] = [
    "ARRIVAL",
    "DATE",
    "SIZE",
    "SUBJECT",
    "FROM",
    "TO",
    "CC",
    "DISPLAYFROM",
    "DISPLAYTO",
];

/// The first three of [`SORT_FIELDS`] are numbers, and the others are texts.
const NUMERIC_FIELDS: usize = 3;

struct Generator {
    random: Rng,
    /// Whether messages may have the same Date. THREAD=REFS defines no order for such threads.
    equal_dates: bool,
}

impl Generator {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.random.usize(..choices.len())]
    }

    fn words(&mut self, most: usize) -> String {
        let words: Vec<&str> = (0..self.random.usize(1..=most))
            .map(|_| self.pick(&WORDS))
            .collect();
        words.join(" ")
    }

    /// Some ids name no message. References are random, so they conflict and form loops.
    fn id(&mut self) -> String {
        format!("<{}@id.test>", self.random.u32(..MESSAGES * 3 / 2))
    }

    /// An APPEND command. Dates often coincide, and any field may be missing.
    fn append(&mut self, mailbox: &str, number: u32) -> String {
        let references: Vec<String> = (0..self.random.usize(1..4)).map(|_| self.id()).collect();
        let id = match self.random.u8(..10) {
            0 => self.id(),
            _ => format!("<{number}@id.test>"),
        };
        let (day, zone) = (
            self.random.u8(1..9),
            self.pick(&["+0000", "-0800", "+0530"]),
        );
        let second = if self.equal_dates { 0 } else { number };
        let fields = [
            ("From", self.pick(&ADDRESSES).to_owned(), 9),
            ("To", self.pick(&ADDRESSES).to_owned(), 9),
            ("Cc", self.pick(&ADDRESSES).to_owned(), 5),
            (
                "Subject",
                self.pick(&PREFIXES).to_owned() + &self.words(2),
                9,
            ),
            (
                "Date",
                format!("{day} Mar 2025 22:00:{second:02} {zone}"),
                10,
            ),
            ("Message-ID", id, 9),
            ("References", references.join(" "), 4),
            ("In-Reply-To", self.id(), 3),
            ("Content-Type", "text/plain; charset=utf-8".to_owned(), 10),
        ];
        let mut message = String::new();
        for (name, value, tenths) in fields {
            if self.random.u8(..10) < tenths {
                message += &format!("{name}: {value}\r\n");
            }
        }
        message += &format!("\r\n{}\r\n", self.words(6));
        let (flags, day, minute) = (self.pick(&FLAGS), self.random.u8(1..9), self.random.u8(..4));
        let date = format!("0{day}-Mar-2025 12:0{minute}:00 +0000");
        let size = message.len();
        format!("APPEND {mailbox} ({flags}) \"{date}\" {{{size}+}}\r\n{message}")
    }

    fn key(&mut self, depth: u8) -> String {
        let day = format!("{}-Mar-2025", self.random.u8(1..9));
        match self.random.u8(..if depth == 0 { 7 } else { 10 }) {
            0 => self
                .pick(&["ALL", "SEEN", "UNFLAGGED", "KEYWORD Work", "$"])
                .to_owned(),
            1 => format!(
                "{} {day}",
                self.pick(&["SINCE", "ON", "SENTBEFORE", "SENTON"])
            ),
            2 => format!(
                "{} {}",
                self.pick(&["LARGER", "SMALLER"]),
                self.random.u32(150..300)
            ),
            3 => format!(
                "{}{}:{}",
                self.pick(&["", "UID "]),
                self.random.u32(1..30),
                self.random.u32(1..30)
            ),
            4 => {
                let field = self.pick(&["FROM", "TO", "CC"]);
                format!(
                    "{field} {}",
                    self.pick(&["ann", "TWO.test", "bo@one", "mile"])
                )
            }
            5 | 6 => {
                let place = self.pick(&["SUBJECT", "BODY", "TEXT"]);
                let text = self.pick(&["ALPHA", "amm", "a b", "CAFÉ", "école", "議", "none"]);
                format!("{place} {{{}+}}\r\n{text}", text.len())
            }
            7 => format!("NOT {}", self.key(depth - 1)),
            8 => format!("OR {} {}", self.key(depth - 1), self.key(depth - 1)),
            _ => format!("({} {})", self.key(depth - 1), self.key(depth - 1)),
        }
    }

    fn command(&mut self) -> String {
        let uid = self.pick(&["", "UID "]);
        let returns = self.pick(&["", "", "RETURN () ", "RETURN (MIN MAX COUNT) "]);
        let key = match self.random.u8(..4) {
            0 => "ALL".to_owned(),
            _ => self.key(2),
        };
        match self.random.u8(..10) {
            0 => format!(
                "{uid}SEARCH RETURN (SAVE) CHARSET UTF-8 {}",
                key.replace('$', "ALL")
            ),
            1..=3 => format!("{uid}SEARCH {returns}CHARSET UTF-8 {key}"),
            4..=6 => {
                let mut fields = SORT_FIELDS;
                fields.swap(0, self.random.usize(..NUMERIC_FIELDS));
                self.random.shuffle(&mut fields[1..]);
                let criteria: Vec<String> = fields[..self.random.usize(1..4)]
                    .iter()
                    .map(|field| self.pick(&["", "REVERSE "]).to_owned() + *field)
                    .collect();
                format!("{uid}SORT {returns}({}) UTF-8 {key}", criteria.join(" "))
            }
            _ => {
                let algorithms = ["REFERENCES", "ORDEREDSUBJECT", "REFS"];
                let algorithm = self.pick(&algorithms[..3 - usize::from(self.equal_dates)]);
                format!("{uid}THREAD {algorithm} UTF-8 {key}")
            }
        }
    }
}

/// The lines of a command's result.
async fn results(imap: &mut Imap, command: &str) -> Result<Vec<String>> {
    let names = ["* SEARCH", "* ESEARCH", "* SORT", "* THREAD"];
    let lines = imap.ok(command).await?.untagged.into_iter();
    let lines = lines.filter(|line| names.iter().any(|name| line.text.starts_with(name)));
    Ok(lines.map(|line| line.text.trim_end().to_owned()).collect())
}

#[tokio::test]
async fn search_sort_and_thread_agree_with_dovecot() -> Result<()> {
    let servers = Servers::start().await?;
    let mut differences = Vec::new();
    for seed in 0..SEEDS {
        let mut generator = Generator {
            random: seed::case(seed),
            equal_dates: seed == 0,
        };
        let mailbox = format!("search{seed}");
        let mut commands = vec![format!("CREATE {mailbox}"), format!("SELECT {mailbox}")];
        // The second round changes a mailbox whose sort keys and index exist.
        for round in [0..MESSAGES / 2, MESSAGES / 2..MESSAGES] {
            commands.extend(round.map(|number| generator.append(&mailbox, number)));
            commands.push("EXPUNGE".to_owned());
            commands.push("SEARCH RETURN (SAVE) SEEN".to_owned());
            commands.extend((0..COMMANDS / 2).map(|_| generator.command()));
        }
        // Dovecot ranks the texts of a first criterion as it meets them, and then does not keep equal texts
        // in the mailbox's order (RFC 5256 section 3). So it gets all messages at once.
        for field in &SORT_FIELDS[NUMERIC_FIELDS..] {
            commands.push(format!("SORT ({field}) UTF-8 ALL"));
            commands.push(format!("SORT (REVERSE {field} SIZE) UTF-8 ALL"));
        }
        let [mut postino, mut dovecot] = servers.login().await?;
        for command in commands {
            let (ours, theirs) = tokio::try_join!(
                results(&mut postino, &command),
                results(&mut dovecot, &command)
            )?;
            if ours != theirs {
                differences.push(format!(
                    "seed {seed}: {command:?}\n  Postino {ours:?}\n  Dovecot {theirs:?}"
                ));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    servers.stop().await
}
