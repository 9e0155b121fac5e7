//! Commands that edit the header (RFC 5293).

use super::comparisons::{Kind, Tags};
use super::{Arguments, Compiler, Result};
use crate::matching::MatchType;
use crate::program::{Compare, DeleteHeader, Operation, Values};
use crate::template::Template;
use crate::value;

impl Compiler {
    pub(super) fn add_header(&mut self, arguments: &mut Arguments) -> Result<Operation> {
        self.need("editheader", arguments.at)?;
        let mut last = None;
        while let Some(tag) = arguments.tag() {
            match tag.name.as_str() {
                "last" => tag.fill(&mut last, ())?,
                _ => return Err(arguments.unknown(&tag)),
            }
        }
        Ok(Operation::AddHeader {
            name: self.field_name(arguments)?,
            value: self.string(arguments, "the value")?,
            last: last.is_some(),
        })
    }

    pub(super) fn delete_header(&mut self, arguments: &mut Arguments) -> Result<Operation> {
        self.need("editheader", arguments.at)?;
        let mut tags = Tags::default();
        while let Some(tag) = arguments.tag() {
            self.comparison_tag(Kind::DeleteHeader, &tag, arguments, &mut tags)?;
        }
        let (method, index) = (tags.method(arguments.at)?, tags.index(arguments.at)?);
        if matches!(method.match_type, MatchType::Count(_)) {
            return Err(arguments.at.error("deleteheader does not take :count"));
        }
        let name = self.field_name(arguments)?;
        let mut patterns = None;
        if arguments.remaining() > 0 {
            let values = Values::Strings(Vec::new());
            let keys = self.keys(&arguments.list("the values")?, method, &values)?;
            patterns = Some(Compare {
                values,
                method,
                keys,
            });
        }
        Ok(Operation::DeleteHeader(Box::new(DeleteHeader {
            name,
            index,
            patterns,
        })))
    }

    fn field_name(&mut self, arguments: &mut Arguments) -> Result<Template> {
        let name = arguments.string("the header name")?;
        self.checked(&name, |name| value::field_name(name).map(drop))
    }
}
