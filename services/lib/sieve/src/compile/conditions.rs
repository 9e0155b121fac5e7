//! Tests that have no match type (RFC 5228 section 5, RFC 5490, RFC 7352, RFC 8579).

use super::actions::DAY;
use super::parts::MimeTags;
use super::{Arguments, Compiler, Result};
use crate::program::{DuplicateTest, Test, UniqueId};
use crate::syntax::Node;
use crate::template::Template;

/// RFC 7352 section 3.3.
const DEFAULT_DUPLICATE_PERIOD: u64 = 7 * DAY;
const MAX_DUPLICATE_PERIOD: u64 = 30 * DAY;

impl Compiler {
    pub(super) fn test(&mut self, node: Node) -> Result<Test> {
        let mut arguments = Arguments::new(node);
        let test = match arguments.name.as_str() {
            "true" => Test::Constant(true),
            "false" => Test::Constant(false),
            "not" => Test::Not(Box::new(self.test(arguments.test()?)?)),
            "allof" => Test::AllOf(self.tests(&mut arguments, false)?),
            "anyof" => Test::AnyOf(self.tests(&mut arguments, true)?),
            "exists" => self.exists(&mut arguments)?,
            "ihave" => self.ihave(&mut arguments)?,
            "valid_notify_method" => {
                self.need("enotify", arguments.at)?;
                Test::ValidNotifyMethod(self.list(&mut arguments, "the URIs")?)
            }
            "size" => size(&mut arguments)?,
            "mailboxexists" => {
                self.need("mailbox", arguments.at)?;
                self.needs.mailboxes = true;
                Test::MailboxExists(self.list(&mut arguments, "the mailboxes")?)
            }
            "specialuse_exists" => self.special_use_exists(&mut arguments)?,
            "duplicate" => self.duplicate(&mut arguments)?,
            _ => Test::Compare(Box::new(self.comparison(&mut arguments)?)),
        };
        arguments.finish()?;
        Ok(test)
    }

    /// A test with the result `decisive` ends the evaluation of the list.
    fn tests(&mut self, arguments: &mut Arguments, decisive: bool) -> Result<Vec<Test>> {
        let mut tests = Vec::new();
        for node in arguments.tests()? {
            let test = self.test(node)?;
            let is_last = self.skips_dead_code() && test.constant() == Some(decisive);
            tests.push(test);
            if is_last {
                break;
            }
        }
        Ok(tests)
    }

    fn exists(&mut self, arguments: &mut Arguments) -> Result<Test> {
        let mut tags = MimeTags::default();
        while let Some(tag) = arguments.tag() {
            match tag.name.as_str() {
                "mime" | "anychild" => self.mime_tag(&tag, arguments, &mut tags)?,
                _ => return Err(arguments.unknown(&tag)),
            }
        }
        let scope = self.scope(&tags, arguments.at)?;
        Ok(Test::Exists(
            self.list(arguments, "the header names")?,
            scope,
        ))
    }

    fn special_use_exists(&mut self, arguments: &mut Arguments) -> Result<Test> {
        self.need("special-use", arguments.at)?;
        self.needs.mailboxes = true;
        let mailbox = match arguments.remaining() {
            2.. => Some(self.string(arguments, "the mailbox")?),
            _ => None,
        };
        let attributes = arguments.list("the attributes")?;
        let attributes = attributes.iter().map(|literal| self.special_use(literal));
        Ok(Test::SpecialUseExists {
            mailbox,
            attributes: attributes.collect::<Result<_>>()?,
        })
    }

    fn duplicate(&mut self, arguments: &mut Arguments) -> Result<Test> {
        self.need("duplicate", arguments.at)?;
        self.needs.duplicates = true;
        let (mut handle, mut id, mut seconds, mut last) = (None, None, None, None);
        while let Some(tag) = arguments.tag() {
            match tag.name.as_str() {
                "handle" => tag.fill(&mut handle, self.string(arguments, "the handle")?)?,
                "header" => {
                    let name = self.string(arguments, "the header name")?;
                    tag.fill(&mut id, UniqueId::Header(name))?;
                }
                "uniqueid" => {
                    let value = self.string(arguments, "the ID")?;
                    tag.fill(&mut id, UniqueId::Value(value))?;
                }
                "seconds" => tag.fill(&mut seconds, arguments.number("the seconds")?)?,
                "last" => tag.fill(&mut last, ())?,
                _ => return Err(arguments.unknown(&tag)),
            }
        }
        let message_id = || UniqueId::Header(Template::Constant("Message-ID".to_owned()));
        let seconds = seconds.unwrap_or(DEFAULT_DUPLICATE_PERIOD);
        Ok(Test::Duplicate(Box::new(DuplicateTest {
            handle,
            id: id.unwrap_or_else(message_id),
            seconds: seconds.min(MAX_DUPLICATE_PERIOD),
            last: last.is_some(),
        })))
    }
}

fn size(arguments: &mut Arguments) -> Result<Test> {
    let test = match arguments.tag() {
        Some(tag) if tag.name == "over" => Test::SizeOver,
        Some(tag) if tag.name == "under" => Test::SizeUnder,
        _ => return Err(arguments.at.error("size needs :over or :under")),
    };
    arguments.number("the limit").map(test)
}
