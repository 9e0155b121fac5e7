//! `NOT`, `OR` and parentheses in a search.
//!
//! Clients list alternatives as a chain of `OR`, often with parentheses around each operand. Neither counts as
//! nesting: parentheses around one key are dropped, and a chain becomes a balanced tree. The parser does not
//! recurse, so only the depth of its result needs a limit.

use std::collections::LinkedList;

use super::{Key, Strings, skip_spaces, spaces};
use crate::cursor::{Cursor, Parsed, SyntaxError};

/// An operator that lacks an operand.
enum Open {
    Not,
    /// With its first operand, once that is read.
    Or(Option<Operand>),
    List(Vec<Operand>),
}

/// One key, or the alternatives of a chain.
struct Operand {
    /// Not empty. Two lists are joined in constant time, on whichever side a chain grows.
    keys: LinkedList<Key>,
    /// The levels of the deepest key.
    depth: usize,
}

impl Operand {
    fn new(key: Key, depth: usize) -> Self {
        let keys = LinkedList::from([key]);
        Self { keys, depth }
    }

    fn or(mut self, mut other: Self) -> Self {
        self.keys.append(&mut other.keys);
        self.depth = self.depth.max(other.depth);
        self
    }

    fn all(operands: Vec<Self>, cursor: &Cursor<'_>) -> Parsed<Self> {
        let (mut keys, mut deepest) = (Vec::new(), 0);
        for operand in operands {
            let (key, depth) = operand.finish(cursor)?;
            keys.push(key);
            deepest = depth.max(deepest);
        }
        Ok(Self::new(Key::And(keys), deepest + 1))
    }

    /// The key and its depth.
    fn finish(self, cursor: &Cursor<'_>) -> Parsed<(Key, usize)> {
        let depth = self.depth + usize::from(self.keys.len() > 1);
        cursor.check_depth(depth)?;
        Ok((any_of(Vec::from_iter(self.keys)), depth))
    }
}

/// `keys` is not empty.
fn any_of(mut keys: Vec<Key>) -> Key {
    if keys.len() == 1 {
        return keys.remove(0);
    }
    let right = keys.split_off(keys.len() / 2);
    Key::Or(Box::new(any_of(keys)), Box::new(any_of(right)))
}

/// Reads one key with all its operands.
pub(super) fn parse(cursor: &mut Cursor<'_>, charset: Strings) -> Parsed<Key> {
    let mut parser = Parser::default();
    loop {
        while parser.open_operator(cursor)? {}
        let operand = Operand::new(Key::parse_simple(cursor, charset)?, 1);
        if let Some(whole) = parser.close_operators(operand, cursor)? {
            return Ok(whole.finish(cursor)?.0);
        }
    }
}

#[derive(Default)]
struct Parser {
    /// The innermost is last. The limits on arguments and depth bound their number.
    open: Vec<Open>,
    /// How many of them are `NOT`.
    negations: usize,
}

impl Parser {
    /// Reads an operator, if one is next.
    fn open_operator(&mut self, cursor: &mut Cursor<'_>) -> Parsed<bool> {
        if matches!(self.open.last(), Some(Open::List(_))) {
            cursor.count()?;
        }
        let operator = if cursor.take(b'(') {
            skip_spaces(cursor);
            if cursor.take(b')') {
                return Err(SyntaxError("a search key is missing"));
            }
            Open::List(Vec::new())
        } else if cursor.take_word("NOT") {
            self.negations += 1;
            cursor.check_depth(self.negations)?;
            spaces(cursor)?;
            Open::Not
        } else if cursor.take_word("OR") {
            if matches!(self.open.last(), Some(Open::Or(_))) {
                cursor.count()?;
            }
            spaces(cursor)?;
            Open::Or(None)
        } else {
            return Ok(false);
        };
        self.open.push(operator);
        Ok(true)
    }

    /// Gives the operand to the open operators. Returns the whole key, or `None` if another operand follows.
    fn close_operators(
        &mut self,
        mut operand: Operand,
        cursor: &mut Cursor<'_>,
    ) -> Parsed<Option<Operand>> {
        while let Some(operator) = self.open.pop() {
            match operator {
                Open::Not => {
                    self.negations -= 1;
                    let (key, depth) = operand.finish(cursor)?;
                    operand = Operand::new(Key::Not(Box::new(key)), depth + 1);
                }
                Open::Or(Some(first)) => operand = first.or(operand),
                Open::Or(None) => {
                    spaces(cursor)?;
                    self.open.push(Open::Or(Some(operand)));
                    return Ok(None);
                }
                Open::List(mut operands) => {
                    if !matches!(cursor.peek(), Some(b' ' | b')')) {
                        return Err(SyntaxError("a space or a parenthesis is missing"));
                    }
                    skip_spaces(cursor);
                    operands.push(operand);
                    if !cursor.take(b')') {
                        self.open.push(Open::List(operands));
                        return Ok(None);
                    }
                    operand = match operands.len() {
                        1 => operands.remove(0),
                        _ => Operand::all(operands, cursor)?,
                    };
                }
            }
        }
        Ok(Some(operand))
    }
}
