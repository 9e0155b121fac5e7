//! Stores the [separate bodies](crate::separate) of commands.

use std::mem;

use bytes::Bytes;
use postino_proto::store::v1::{BodySource, RefusalKind};
use postino_store_db::{Bodies, BodyId, WriteBatch};
use postino_store_raft::ApplyHalt;

use crate::apply::batch::commit::{CommandBody, Commit, Outcome, Rejection, refuse};
use crate::model::email::BodyPart;
use crate::separate;

#[derive(Default)]
pub(in crate::apply) struct SeparateBodies {
    /// The command under way.
    pub(in crate::apply) command: Bytes,
    /// Its bodies that are not taken; `None` until it needs the first.
    left: Option<Vec<(u32, Bytes)>>,
    taken: Vec<(BodyId, Bytes)>,
    /// Those of the finished commands.
    kept: Vec<(BodyId, Bytes)>,
}

impl SeparateBodies {
    /// Ends the command under way.
    pub(in crate::apply) fn keep(&mut self) {
        self.left = None;
        self.kept.append(&mut self.taken);
    }

    pub(in crate::apply) fn roll_back(&mut self) {
        self.taken.clear();
    }

    /// Must precede the batch's deletions of bodies.
    pub(in crate::apply) fn write_into(&self, bodies: Bodies, batch: &mut WriteBatch) {
        for (id, text) in &self.kept {
            bodies.put(batch, *id, text);
        }
    }

    /// The number of the first body with this text that is not taken.
    fn take_number(&mut self, command: u32, text: &Bytes) -> Outcome<u32> {
        if self.left.is_none() {
            let all = separate::bodies(self.command.clone(), command);
            self.left = Some(all.map_err(|error| Rejection::Halt(ApplyHalt::new(error)))?);
        }
        let left = self.left.get_or_insert_default();
        match left.iter().position(|(_, it)| it == text) {
            Some(at) => Ok(left.remove(at).0),
            None => Err(refuse(
                RefusalKind::Invalid,
                "the command cannot have this separate body",
            )),
        }
    }
}

impl Commit<'_> {
    /// As [`Self::take_source`], with the source's separate body in place of the command's.
    pub(super) fn take_separate(&mut self, mut source: BodySource) -> Outcome<Vec<BodyPart>> {
        let text = mem::take(&mut source.separate);
        let number = self.separate.take_number(self.body.number, &text)?;
        let id = BodyId::new(self.body.index, number);
        let body = CommandBody {
            index: id.index,
            number,
            length: text.len() as u64,
            used: Vec::new(),
        };
        let own = mem::replace(&mut self.body, body);
        let parts = self.take_source(Some(source));
        if parts.is_ok() {
            self.count_own_body();
            self.separate.taken.push((id, text));
        }
        self.body = own;
        parts
    }
}
