//! Tests that compare values with keys.

use super::arguments::Tag;
use super::parts::MimeTags;
use super::{Arguments, Compiler, Result};
use crate::error::shown;
use crate::matching::{Comparator, MatchType, Method, Pattern, Relation};
use crate::program::{AddressPart, Compare, Fields, Index, Keys, Transform, Values, Zone};
use crate::syntax::{Literal, Position};
use crate::template::{Template, Variable};
use crate::{date, value};

/// States of all regular expressions of a script, which bounds its memory.
const MAX_STATES: usize = 32_768;

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Header,
    Address,
    Envelope,
    String,
    HasFlag,
    Body,
    Date,
    CurrentDate,
    Spam,
    Environment,
    NotifyCapability,
    /// The command, which takes the same tags as a test.
    DeleteHeader,
}

/// The tagged arguments of all kinds.
#[derive(Default)]
pub(super) struct Tags {
    match_type: Option<MatchType>,
    comparator: Option<Comparator>,
    part: Option<AddressPart>,
    index: Option<usize>,
    last: Option<()>,
    transform: Option<Transform>,
    zone: Option<Zone>,
    percent: Option<()>,
    mime: MimeTags,
}

impl Tags {
    pub(super) fn method(&self, at: Position) -> Result<Method> {
        use MatchType::{Contains, Matches, Regex};
        let match_type = self.match_type.unwrap_or(MatchType::Is);
        let comparator = self.comparator.unwrap_or(Comparator::AsciiCasemap);
        match (comparator, match_type) {
            (Comparator::AsciiNumeric, Contains | Matches | Regex) => {
                Err(at.error("i;ascii-numeric works only with :is, :value and :count"))
            }
            (Comparator::UnicodeCasemap, Regex) => {
                Err(at.error("i;unicode-casemap does not work with :regex"))
            }
            _ => Ok(Method {
                match_type,
                comparator,
            }),
        }
    }

    pub(super) fn index(&self, at: Position) -> Result<Option<Index>> {
        match (self.index, self.last) {
            (Some(index), None) => Ok(Some(Index::FromFirst(index))),
            (Some(index), Some(())) => Ok(Some(Index::FromLast(index))),
            (None, None) => Ok(None),
            (None, Some(())) => Err(at.error(":last needs :index")),
        }
    }
}

impl Compiler {
    pub(super) fn comparison(&mut self, arguments: &mut Arguments) -> Result<Compare> {
        let (kind, extension) = match arguments.name.as_str() {
            "header" => (Kind::Header, None),
            "address" => (Kind::Address, None),
            "envelope" => (Kind::Envelope, Some("envelope")),
            "string" => (Kind::String, Some("variables")),
            "hasflag" => (Kind::HasFlag, Some("imap4flags")),
            "body" => (Kind::Body, Some("body")),
            "date" => (Kind::Date, Some("date")),
            "currentdate" => (Kind::CurrentDate, Some("date")),
            "spamtest" => (Kind::Spam, Some("spamtest")),
            "environment" => (Kind::Environment, Some("environment")),
            "notify_method_capability" => (Kind::NotifyCapability, Some("enotify")),
            name => return Err(arguments.at.error(format!("unknown test \"{name}\""))),
        };
        if let Some(extension) = extension {
            self.need(extension, arguments.at)?;
        }
        let mut tags = Tags::default();
        while let Some(tag) = arguments.tag() {
            self.comparison_tag(kind, &tag, arguments, &mut tags)?;
        }
        let method = tags.method(arguments.at)?;
        let values = self.values(kind, tags, arguments)?;
        let literals = arguments.list("the keys")?;
        let keys = self.keys(&literals, method, &values)?;
        Ok(Compare {
            values,
            method,
            keys,
        })
    }

    pub(super) fn comparison_tag(
        &mut self,
        kind: Kind,
        tag: &Tag,
        arguments: &mut Arguments,
        tags: &mut Tags,
    ) -> Result<()> {
        let extension = match tag.name.as_str() {
            "regex" => Some("regex"),
            "value" | "count" => Some("relational"),
            "user" | "detail" => Some("subaddress"),
            "index" | "last" if !matches!(kind, Kind::DeleteHeader) => Some("index"),
            "percent" => Some("spamtestplus"),
            _ => None,
        };
        if let Some(extension) = extension {
            self.need(extension, tag.at)?;
        }
        let (match_type, part) = (&mut tags.match_type, &mut tags.part);
        match (tag.name.as_str(), kind) {
            ("is", _) => tag.fill(match_type, MatchType::Is),
            ("contains", _) => tag.fill(match_type, MatchType::Contains),
            ("matches", _) => tag.fill(match_type, MatchType::Matches),
            ("regex", _) => tag.fill(match_type, MatchType::Regex),
            ("value", _) => tag.fill(match_type, MatchType::Value(relation(arguments)?)),
            ("count", _) => tag.fill(match_type, MatchType::Count(relation(arguments)?)),
            ("comparator", _) => tag.fill(&mut tags.comparator, self.comparator(arguments)?),
            ("all", Kind::Address | Kind::Envelope) => tag.fill(part, AddressPart::All),
            ("localpart", Kind::Address | Kind::Envelope) => tag.fill(part, AddressPart::Local),
            ("domain", Kind::Address | Kind::Envelope) => tag.fill(part, AddressPart::Domain),
            ("user", Kind::Address | Kind::Envelope) => tag.fill(part, AddressPart::User),
            ("detail", Kind::Address | Kind::Envelope) => tag.fill(part, AddressPart::Detail),
            ("index", Kind::Header | Kind::Address | Kind::Date | Kind::DeleteHeader) => {
                let index = arguments.number("the index")?.checked_sub(1);
                let index = index.ok_or_else(|| tag.at.error(":index counts from 1"))?;
                tag.fill(&mut tags.index, index.try_into().unwrap_or(usize::MAX))
            }
            ("last", Kind::Header | Kind::Address | Kind::Date | Kind::DeleteHeader) => {
                tag.fill(&mut tags.last, ())
            }
            ("raw", Kind::Body) => tag.fill(&mut tags.transform, Transform::Raw),
            ("text", Kind::Body) => tag.fill(&mut tags.transform, Transform::Text),
            ("content", Kind::Body) => {
                let types = self.list(arguments, "the content types")?;
                tag.fill(&mut tags.transform, Transform::Content(types))
            }
            ("originalzone", Kind::Date) => tag.fill(&mut tags.zone, Zone::Original),
            ("zone", Kind::Date | Kind::CurrentDate) => {
                let zone = arguments.string("the time zone")?;
                let zone = self.checked(&zone, |text| date::zone(text).map(drop))?;
                tag.fill(&mut tags.zone, Zone::Given(zone))
            }
            ("mime" | "anychild", Kind::Header | Kind::Address)
            | ("type" | "subtype" | "contenttype" | "param", Kind::Header) => {
                self.mime_tag(tag, arguments, &mut tags.mime)
            }
            ("percent", Kind::Spam) => tag.fill(&mut tags.percent, ()),
            _ => Err(arguments.unknown(tag)),
        }
    }

    fn comparator(&self, arguments: &mut Arguments) -> Result<Comparator> {
        let Literal { at, text } = arguments.string("the comparator")?;
        let name = text.to_ascii_lowercase();
        let comparator = match name.as_str() {
            "i;octet" => return Ok(Comparator::Octet),
            "i;ascii-casemap" => return Ok(Comparator::AsciiCasemap),
            "i;ascii-numeric" => Comparator::AsciiNumeric,
            "i;unicode-casemap" => Comparator::UnicodeCasemap,
            _ => return Err(at.error(format!("unknown comparator {}", shown(&text)))),
        };
        self.need(&format!("comparator-{name}"), at)?;
        Ok(comparator)
    }

    /// Takes the positional arguments before the keys.
    fn values(&mut self, kind: Kind, tags: Tags, arguments: &mut Arguments) -> Result<Values> {
        let index = tags.index(arguments.at)?;
        let part = tags.part.unwrap_or(AddressPart::All);
        let scope = self.scope(&tags.mime, arguments.at)?;
        Ok(match kind {
            Kind::Header | Kind::Address | Kind::DeleteHeader => {
                let names = self.list(arguments, "the header names")?;
                let fields = Fields {
                    names,
                    scope,
                    index,
                };
                match (kind, tags.mime.option) {
                    (Kind::Address, _) => Values::Address(fields, part),
                    (_, Some(option)) => Values::Mime(fields, option),
                    (_, None) => Values::Header(fields),
                }
            }
            Kind::Envelope => {
                let names = arguments.list("the envelope parts")?;
                let check = |name: &str| value::envelope_part(name).map(drop);
                let names = names.iter().map(|name| self.checked(name, check));
                Values::Envelope(names.collect::<Result<_>>()?, part)
            }
            Kind::String => Values::Strings(self.list(arguments, "the source")?),
            Kind::HasFlag if arguments.remaining() < 2 => Values::Flags(vec![Variable::Flags]),
            Kind::HasFlag => {
                let names = arguments.list("the variable names")?;
                let variables = names.iter().map(|name| self.variable(name));
                Values::Flags(variables.collect::<Result<_>>()?)
            }
            Kind::Body => {
                self.needs.body = true;
                Values::Body(tags.transform.unwrap_or(Transform::Text))
            }
            Kind::Date | Kind::CurrentDate => Values::Date {
                field: match kind {
                    Kind::Date => Some(Fields {
                        names: vec![self.string(arguments, "the header name")?],
                        scope,
                        index: index.or(Some(Index::FromFirst(0))),
                    }),
                    _ => None,
                },
                zone: tags.zone.unwrap_or(Zone::Local),
                part: self.checked(&arguments.string("the date part")?, date::check_part)?,
            },
            Kind::Spam if tags.percent.is_some() => Values::SpamPercent,
            Kind::Spam => Values::SpamScore,
            Kind::Environment => Values::Environment(self.string(arguments, "the item name")?),
            Kind::NotifyCapability => Values::NotifyCapability {
                method: self.string(arguments, "the URI")?,
                capability: self.string(arguments, "the capability")?,
            },
        })
    }

    pub(super) fn keys(
        &mut self,
        literals: &[Literal],
        method: Method,
        values: &Values,
    ) -> Result<Keys> {
        let mut templates = Vec::new();
        let mut patterns = Vec::new();
        for literal in literals {
            let template = self.template(literal)?;
            let constant = template.constant().into_iter();
            for key in constant.flat_map(|text| values.keys_in(text, method)) {
                let pattern = Pattern::new(key, method).map_err(|cause| literal.at.error(cause))?;
                self.states += pattern.states();
                if self.states > MAX_STATES {
                    let cause = "the script's regular expressions are too large in total";
                    return Err(literal.at.error(cause));
                }
                patterns.push(pattern);
            }
            templates.push(template);
        }
        let is_constant = |template: &Template| template.constant().is_some();
        Ok(match templates.iter().all(is_constant) {
            true => Keys::Constant(patterns),
            false => Keys::Variable(templates),
        })
    }
}

fn relation(arguments: &mut Arguments) -> Result<Relation> {
    let Literal { at, text } = arguments.string("the relation")?;
    let cause = || {
        format!(
            "unknown relation {}; use gt, ge, lt, le, eq or ne",
            shown(&text)
        )
    };
    Relation::named(&text).ok_or_else(|| at.error(cause()))
}
