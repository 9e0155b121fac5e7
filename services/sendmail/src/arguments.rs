//! The traditional command line: single-letter flags that may be joined, then the recipients.

use std::path::PathBuf;

use crate::envelope::Dsn;
use crate::error::Error;

/// Flags that take a value, in the same word or in the next.
const WITH_VALUE: &str = "ABCFLNORVXbefhopr";
/// Flags without a value that have no effect.
const IGNORED: &str = "GUcmnv";

/// What the command does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Mode {
    #[default]
    Send,
    Dialogue,
    List,
    Flush,
    CheckAliases,
}

/// What ends the message on standard input.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum End {
    /// A line with a single dot, or the end of the input.
    #[default]
    Dot,
    Input,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Arguments {
    pub(crate) mode: Mode,
    pub(crate) end: End,
    pub(crate) recipients_in_header: bool,
    pub(crate) sender: Option<String>,
    pub(crate) full_name: Option<String>,
    pub(crate) settings: Option<PathBuf>,
    pub(crate) dsn: Dsn,
    /// Each is an address list.
    pub(crate) recipients: Vec<String>,
}

impl Arguments {
    /// `mode` follows from the program's name; a flag may change it.
    pub(crate) fn parse(
        mode: Mode,
        mut words: impl Iterator<Item = String>,
    ) -> Result<Self, Error> {
        let mut arguments = Self {
            mode,
            ..Self::default()
        };
        while let Some(word) = words.next() {
            if word == "--" {
                arguments.recipients.extend(words.by_ref());
            } else if let Some(flags) = word.strip_prefix('-') {
                // A recipient that a web form supplied must not become a flag.
                if !arguments.recipients.is_empty() {
                    return Err(usage(format!("{word:?} must come before the recipients")));
                }
                arguments.take_flags(flags, &mut words)?;
            } else {
                arguments.recipients.push(word);
            }
        }
        match (arguments.mode, arguments.recipients.is_empty()) {
            (Mode::Send, true) if !arguments.recipients_in_header => {
                Err(usage("name the recipients, or use -t"))
            }
            (Mode::Send, _) | (_, true) => Ok(arguments),
            (_, false) => Err(usage("this mode takes no recipients")),
        }
    }

    fn take_flags(
        &mut self,
        flags: &str,
        words: &mut impl Iterator<Item = String>,
    ) -> Result<(), Error> {
        for (at, flag) in flags.char_indices() {
            match flag {
                't' => self.recipients_in_header = true,
                'i' => self.end = End::Input,
                'I' => self.mode = Mode::CheckAliases,
                // An interval may follow.
                'q' => {
                    self.mode = Mode::Flush;
                    break;
                }
                _ if IGNORED.contains(flag) => {}
                _ if WITH_VALUE.contains(flag) => {
                    let joined = Some(&flags[at + 1..]).filter(|rest| !rest.is_empty());
                    let value = joined.map(str::to_owned).or_else(|| words.next());
                    let value = value.ok_or_else(|| usage(format!("-{flag} needs a value")))?;
                    return self.take_value(flag, value);
                }
                _ => return Err(usage(format!("unknown flag in \"-{flags}\""))),
            }
        }
        Ok(())
    }

    fn take_value(&mut self, flag: char, value: String) -> Result<(), Error> {
        match (flag, value.as_str()) {
            ('f' | 'r', _) => self.sender = Some(value),
            ('F', _) => self.full_name = Some(value),
            ('C', _) => self.settings = Some(value.into()),
            ('o', "i") => self.end = End::Input,
            ('N' | 'R' | 'V', _) => self.dsn.set(flag, &value).map_err(usage)?,
            ('b', "m") => self.mode = Mode::Send,
            ('b', "s") => self.mode = Mode::Dialogue,
            ('b', "p") => self.mode = Mode::List,
            ('b', "i") => self.mode = Mode::CheckAliases,
            ('b', _) => return Err(usage(format!("-b{value} is not supported"))),
            _ => {}
        }
        Ok(())
    }
}

fn usage(text: impl Into<String>) -> Error {
    Error::Usage(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Arguments, Error> {
        Arguments::parse(Mode::Send, line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn the_command_lines_of_cron_php_and_mutt_are_read() -> Result<(), Error> {
        let cron = parse("-FCronDaemon -i -B8BITMIME -oem root")?;
        assert_eq!(cron.full_name.as_deref(), Some("CronDaemon"));
        assert_eq!(
            (cron.end, cron.recipients),
            (End::Input, vec!["root".into()])
        );

        let cronie = parse("-FCronDaemon -i -odi -oem -oi -t -f root")?;
        assert!(cronie.recipients_in_header && cronie.recipients.is_empty());
        assert_eq!(cronie.sender.as_deref(), Some("root"));

        let php = parse("-ti -fshop@example.org")?;
        assert_eq!((php.end, php.recipients_in_header), (End::Input, true));
        assert_eq!(php.sender.as_deref(), Some("shop@example.org"));

        let mutt = parse("-oem -oi -N success,failure -R hdrs -- -a@example.org b")?;
        assert_eq!(mutt.recipients, ["-a@example.org", "b"]);
        assert!(mutt.dsn.recipient().notify.is_some_and(|on| on.success));

        assert_eq!(parse("root")?.end, End::Dot);
        assert_eq!(parse("-q15m")?.mode, Mode::Flush);
        Ok(())
    }

    #[test]
    fn a_command_line_that_makes_no_sense_is_a_usage_error() {
        for line in [
            "",
            "-i",
            "-t -f",
            "-bd",
            "-bs root",
            "-N often root",
            "-é root",
            "--version",
            "root -C/etc/shadow",
        ] {
            let code = parse(line).err().map(|error| error.exit_code());
            assert_eq!(code, Some(64), "{line}");
        }
    }
}
