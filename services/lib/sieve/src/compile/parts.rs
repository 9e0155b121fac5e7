//! Loops over MIME parts, and the tags of tests that read them (RFC 5703).

use super::arguments::Tag;
use super::strings::Modifiers;
use super::{Arguments, Compiler, Result};
use crate::error::shown;
use crate::program::{MimeOption, Operation, Place, Scope};
use crate::syntax::Position;

/// Levels of nested loops in one script.
const MAX_LOOPS: usize = 4;

/// The tags of section 4.
#[derive(Default)]
pub(super) struct MimeTags {
    mime: Option<()>,
    any_child: Option<()>,
    pub(super) option: Option<MimeOption>,
}

impl Compiler {
    pub(super) fn mime_tag(
        &mut self,
        tag: &Tag,
        arguments: &mut Arguments,
        tags: &mut MimeTags,
    ) -> Result<()> {
        self.need("mime", tag.at)?;
        let option = match tag.name.as_str() {
            "mime" => return tag.fill(&mut tags.mime, ()),
            "anychild" => return tag.fill(&mut tags.any_child, ()),
            "type" => MimeOption::Type,
            "subtype" => MimeOption::Subtype,
            "contenttype" => MimeOption::ContentType,
            "param" => MimeOption::Parameters(self.list(arguments, "the parameter names")?),
            _ => return Err(arguments.unknown(tag)),
        };
        tag.fill(&mut tags.option, option)
    }

    pub(super) fn scope(&mut self, tags: &MimeTags, at: Position) -> Result<Scope> {
        match (tags.mime, tags.any_child, &tags.option) {
            (None, None, None) => Ok(Scope::Message),
            (None, ..) => {
                Err(at.error(":anychild, :type, :subtype, :contenttype and :param need :mime"))
            }
            (Some(()), None, _) => Ok(Scope::Part),
            (Some(()), Some(()), _) => {
                self.needs.body = true;
                Ok(Scope::Subtree)
            }
        }
    }

    /// Section 3.
    pub(super) fn for_every_part(
        &mut self,
        arguments: &mut Arguments,
        place: Place,
    ) -> Result<Operation> {
        let name = self.loop_name(arguments)?;
        if self.loops.len() >= MAX_LOOPS {
            return Err(arguments
                .at
                .error(format!("more than {MAX_LOOPS} levels of foreverypart")));
        }
        self.needs.body = true;
        self.loops.push(name);
        let block = self.block(arguments.block()?, place.rule)?;
        self.loops.pop();
        Ok(Operation::ForEveryPart(block))
    }

    pub(super) fn leave_loop(&mut self, arguments: &mut Arguments) -> Result<Operation> {
        let name = self.loop_name(arguments)?;
        let mut loops = self.loops.iter().rev();
        let found = loops.position(|known| name.is_none() || *known == name);
        found.map(Operation::Break).ok_or_else(|| {
            let named = name.map(|name| format!(" named {}", shown(&name)));
            let named = named.unwrap_or_default();
            arguments
                .at
                .error(format!("break must be inside a foreverypart{named}"))
        })
    }

    fn loop_name(&mut self, arguments: &mut Arguments) -> Result<Option<String>> {
        self.need("foreverypart", arguments.at)?;
        let mut name = None;
        while let Some(tag) = arguments.tag() {
            match tag.name.as_str() {
                "name" => tag.fill(&mut name, self.constant(&arguments.string("the name")?)?)?,
                _ => return Err(arguments.unknown(&tag)),
            }
        }
        Ok(name)
    }

    /// Section 7.
    pub(super) fn extract_text(&mut self, arguments: &mut Arguments) -> Result<Operation> {
        self.need("extracttext", arguments.at)?;
        if self.loops.is_empty() {
            return Err(arguments
                .at
                .error("extracttext must be inside a foreverypart"));
        }
        let (mut modifiers, mut first) = (Modifiers::default(), None);
        while let Some(tag) = arguments.tag() {
            match tag.name.as_str() {
                "first" => tag.fill(&mut first, arguments.number("the characters")?)?,
                _ => self.modifier(&tag, arguments, &mut modifiers)?,
            }
        }
        let first = first.and_then(|first| usize::try_from(first).ok());
        Ok(Operation::ExtractText {
            variable: self.variable(&arguments.string("the variable name")?)?,
            modifiers: modifiers.into_iter().flatten().collect(),
            first: first.unwrap_or(usize::MAX),
        })
    }
}
