//! A register holds any JSON value, which a write replaces whole.
//!
//! Its state holds every live write, including deletions. The resolver picks the winner, and the others are
//! open conflicts, so no concurrent write is dropped. If the resolver's choice is permanent, a lower-ranked
//! write may replace the winner. The winner is then kept beside the live writes.

use tombolo_causality::VersionVector;

use crate::delta::{Basis, DeltaHeader};
use crate::{DataType, Entry, JsonText, Live, Operation, OperationError, WriteId};

/// The content of one register write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// The value, or `None` for a deletion, which is a write like any other.
    pub value: Option<JsonText>,
    /// The deletion that opened the write's generation, if the resolver uses generations.
    pub generation: Option<Box<WriteId>>,
}

/// A register's live writes, and its winner if that is no longer live.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RegisterState {
    /// The writes that no other has replaced.
    pub live: Live<Write>,
    /// The winning write if another has replaced it; `None` while it is live.
    pub kept: Option<Box<Entry<Write>>>,
}

/// One change's write, or `None` if the change only removes the writes in its `ctx`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterDelta(pub Option<Write>);

impl From<Option<JsonText>> for Write {
    fn from(value: Option<JsonText>) -> Self {
        Self { value, generation: None }
    }
}

impl Entry<Write> {
    /// Returns the write's generation, if the resolver uses them. A deletion opens its own.
    pub fn generation(&self) -> Option<WriteId> {
        match self.value.value {
            Some(_) => self.value.generation.as_deref().copied(),
            None => Some(self.written()),
        }
    }
}

impl RegisterState {
    /// Returns all live writes, including those out of effect, then the kept one.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Entry<Write>> + Clone {
        self.live.all().chain(self.kept.as_deref())
    }

    /// Returns the live writes in effect, earliest first, then the kept one.
    pub fn writes(&self) -> impl Iterator<Item = &Entry<Write>> {
        self.live.iter().chain(self.kept.as_deref())
    }

    /// Keeps `winner`, unless it is live and in effect.
    pub fn keep(&mut self, winner: Option<Entry<Write>>) {
        let kept = winner.filter(|write| !self.live.holds(&write.dot));
        // Drop the decision: only some regions record one for a replaced write.
        self.kept = kept.map(|write| Box::new(Entry { settled: None, ..write }));
    }

    /// True if the register holds several writes, or a conflict was settled.
    pub(crate) fn is_contested(&self) -> bool {
        self.live.len() > usize::from(self.kept.is_none()) || self.live.has_settled()
    }

    pub(crate) fn operate(
        operation: Operation,
        basis: &Basis,
    ) -> Result<RegisterDelta, OperationError> {
        let value = match operation {
            Operation::Put(value) => Some(value),
            Operation::Delete if basis.is_visible => None,
            Operation::Delete => return Err(OperationError::NoSuchItem),
            other => return Err(other.unsupported_by(DataType::Register)),
        };
        // A deletion opens a generation of its own.
        let generation = basis.generation.filter(|_| value.is_some()).map(Box::new);
        Ok(RegisterDelta(Some(Write { value, generation })))
    }

    pub(crate) fn apply(&mut self, incoming: &DeltaHeader<'_>, delta: &RegisterDelta) {
        self.live.remove(incoming.ctx);
        if let Some(write) = &delta.0 {
            self.live.insert(incoming.entry(write.clone()));
        }
    }

    pub(crate) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        self.live.join(seen, &other.live, other_seen);
    }
}
