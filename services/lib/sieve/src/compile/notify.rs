//! The `notify` command (RFC 5435 section 3).

use super::{Arguments, Compiler, Result};
use crate::error::shown;
use crate::mailto::Mailto;
use crate::program::{NotifyCommand, Operation};
use crate::value;

impl Compiler {
    pub(super) fn notify(&mut self, arguments: &mut Arguments) -> Result<Operation> {
        self.need("enotify", arguments.at)?;
        let (mut from, mut importance, mut options, mut message) = (None, None, None, None);
        while let Some(tag) = arguments.tag() {
            match tag.name.as_str() {
                "from" => tag.fill(&mut from, self.address(&arguments.string("the sender")?)?)?,
                "importance" => {
                    let literal = arguments.string("the importance")?;
                    let check = |text: &str| value::importance(text).map(drop);
                    tag.fill(&mut importance, self.checked(&literal, check)?)?;
                }
                // mailto has no options (RFC 5436 section 2.5).
                "options" => {
                    for literal in arguments.list("the options")? {
                        self.checked(&literal, check_option)?;
                    }
                    tag.fill(&mut options, ())?;
                }
                "message" => tag.fill(&mut message, self.string(arguments, "the message")?)?,
                _ => return Err(arguments.unknown(&tag)),
            }
        }
        let method = arguments.string("the URI")?;
        Ok(Operation::Notify(Box::new(NotifyCommand {
            method: self.checked(&method, |uri| Mailto::parse(uri).map(drop))?,
            from,
            importance,
            message,
        })))
    }
}

/// RFC 5435 section 3.5.
fn check_option(text: &str) -> std::result::Result<(), String> {
    match text.split_once('=') {
        Some((name, _)) if !name.is_empty() => Ok(()),
        _ => Err(format!("the option {} is not NAME=VALUE", shown(text))),
    }
}
