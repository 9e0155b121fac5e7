//! String arguments and variables (RFC 5229, RFC 6609 section 3.4).

use super::arguments::Tag;
use super::{Arguments, Compiler, Result};
use crate::error::shown;
use crate::program::{Modifier, Operation};
use crate::syntax::Literal;
use crate::template::{Template, Variable, decode_characters, is_variable_name};

/// One modifier per precedence, the highest first (RFC 5229 section 4.1, RFC 5435 section 6).
pub(super) type Modifiers = [Option<Modifier>; 5];

impl Compiler {
    pub(super) fn template(&mut self, literal: &Literal) -> Result<Template> {
        let error = |cause: String| literal.at.error(cause);
        let text = match self.has("encoded-character") {
            true => decode_characters(&literal.text).map_err(error)?,
            false => literal.text.clone(),
        };
        if !self.has("variables") {
            return Ok(Template::Constant(text));
        }
        let template = Template::parse(&text, |name| self.resolve(name)).map_err(error)?;
        self.captures |= template.has_captures();
        Ok(template)
    }

    /// A template whose text must pass `check`, which runs now if the text is constant.
    pub(super) fn checked(
        &mut self,
        literal: &Literal,
        check: impl Fn(&str) -> std::result::Result<(), String>,
    ) -> Result<Template> {
        let template = self.template(literal)?;
        if let Some(text) = template.constant() {
            check(text).map_err(|cause| literal.at.error(cause))?;
        }
        Ok(template)
    }

    pub(super) fn string(&mut self, arguments: &mut Arguments, what: &str) -> Result<Template> {
        self.template(&arguments.string(what)?)
    }

    pub(super) fn list(&mut self, arguments: &mut Arguments, what: &str) -> Result<Vec<Template>> {
        let list = arguments.list(what)?;
        list.iter().map(|literal| self.template(literal)).collect()
    }

    pub(super) fn constant(&mut self, literal: &Literal) -> Result<String> {
        match self.template(literal)? {
            Template::Constant(text) => Ok(text),
            Template::Pieces(_) => Err(literal.at.error("this string cannot contain a variable")),
        }
    }

    /// The variable that an argument names.
    pub(super) fn variable(&mut self, literal: &Literal) -> Result<Variable> {
        self.need("variables", literal.at)?;
        let name = self.variable_name(literal)?;
        self.resolve(&name).map_err(|cause| literal.at.error(cause))
    }

    fn variable_name(&mut self, literal: &Literal) -> Result<String> {
        let name = self.constant(literal)?;
        match is_variable_name(&name) {
            true => Ok(name.to_ascii_lowercase()),
            false => Err(literal
                .at
                .error(format!("{} is not a valid variable name", shown(&name)))),
        }
    }

    fn resolve(&mut self, name: &str) -> std::result::Result<Variable, String> {
        let name = name.to_ascii_lowercase();
        if let Some(variable) = self.variables.get(&name) {
            return Ok(variable.clone());
        }
        let variable = match name.split_once('.') {
            None => Variable::Local(self.variables.len()),
            Some(("global", rest))
                if self.has("include") && is_variable_name(rest) && !rest.contains('.') =>
            {
                Variable::Global(rest.to_owned())
            }
            Some(_) => return Err(format!("{} has an unknown namespace", shown(&name))),
        };
        self.declare(name, variable.clone())?;
        Ok(variable)
    }

    fn declare(&mut self, name: String, variable: Variable) -> std::result::Result<(), String> {
        if let Some(Variable::Local(_)) = self.variables.get(&name) {
            return Err(format!("{} is already a local variable", shown(&name)));
        }
        self.variables.insert(name, variable);
        match self.variables.len() > self.limits.variables {
            true => Err(format!("more than {} variables", self.limits.variables)),
            false => Ok(()),
        }
    }

    pub(super) fn global(&mut self, arguments: &mut Arguments) -> Result<()> {
        self.need("include", arguments.at)?;
        self.need("variables", arguments.at)?;
        for literal in arguments.list("the variable names")? {
            let name = self.variable_name(&literal)?;
            if name.contains('.') {
                return Err(literal.at.error("global takes names without a namespace"));
            }
            self.declare(name.clone(), Variable::Global(name))
                .map_err(|cause| literal.at.error(cause))?;
        }
        Ok(())
    }

    pub(super) fn set(&mut self, arguments: &mut Arguments) -> Result<Operation> {
        self.need("variables", arguments.at)?;
        let mut modifiers = Modifiers::default();
        while let Some(tag) = arguments.tag() {
            self.modifier(&tag, arguments, &mut modifiers)?;
        }
        Ok(Operation::Set {
            variable: self.variable(&arguments.string("the variable name")?)?,
            modifiers: modifiers.into_iter().flatten().collect(),
            value: self.string(arguments, "the value")?,
        })
    }

    pub(super) fn modifier(
        &self,
        tag: &Tag,
        arguments: &Arguments,
        modifiers: &mut Modifiers,
    ) -> Result<()> {
        let (rank, modifier) = match tag.name.as_str() {
            "lower" => (0, Modifier::Lower),
            "upper" => (0, Modifier::Upper),
            "lowerfirst" => (1, Modifier::LowerFirst),
            "upperfirst" => (1, Modifier::UpperFirst),
            "quotewildcard" => (2, Modifier::QuoteWildcard),
            "quoteregex" => self
                .need("regex", tag.at)
                .map(|()| (2, Modifier::QuoteRegex))?,
            "encodeurl" => self
                .need("enotify", tag.at)
                .map(|()| (3, Modifier::EncodeUrl))?,
            "length" => (4, Modifier::Length),
            _ => return Err(arguments.unknown(tag)),
        };
        tag.fill(&mut modifiers[rank], modifier)
    }
}
