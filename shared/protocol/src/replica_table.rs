//! An encoding lists each replica once and then refers to it by index.

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::envelope::collect_exact;
use crate::limits::STREAMS_MAX;
use crate::rules::{at_most, require};
use crate::vector::decode_vector;
use crate::{DecodeError, EncodeError};

/// A dot or vector entry, as a replica index and a sequence.
pub(crate) type WireDot = (u32, u64);

const TABLE: &str = "replicas of one encoding";

/// Gathers replicas while encoding.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplicaTable {
    replicas: Vec<ReplicaId>,
    context: VersionVector,
}

impl ReplicaTable {
    /// Returns the index of `replica`, adding it if new. Tables are short, so a linear search suffices.
    pub(crate) fn index(&mut self, replica: ReplicaId) -> Result<u32, EncodeError> {
        self.index_among(self.replicas.len(), replica)
    }

    /// Works like [`Self::index`], but searches only the first `count` replicas.
    fn index_among(&mut self, count: usize, replica: ReplicaId) -> Result<u32, EncodeError> {
        let at = self.replicas[..count].iter().position(|known| *known == replica).unwrap_or_else(
            || {
                self.replicas.push(replica);
                self.replicas.len() - 1
            },
        );
        at_most(TABLE, self.replicas.len(), STREAMS_MAX)?;
        let too_large = |_| EncodeError::TooLarge { what: TABLE, actual: at, max: STREAMS_MAX };
        u32::try_from(at).map_err(too_large)
    }

    pub(crate) fn dot(&mut self, dot: Dot) -> Result<WireDot, EncodeError> {
        require("dot", dot.seq > 0)?;
        let context = if self.context.is_empty() { 0 } else { self.context.get(&dot.replica) };
        let seq = offset_below(context, dot.seq);
        Ok((self.index(dot.replica)?, seq))
    }

    /// Runs `encode` with dots written as offsets below `context`.
    pub(crate) fn relative_to<T>(
        &mut self,
        context: &VersionVector,
        encode: impl FnOnce(&mut Self) -> T,
    ) -> T {
        self.context = context.clone();
        let encoded = encode(self);
        self.context = VersionVector::new();
        encoded
    }

    pub(crate) fn vector(&mut self, vector: &VersionVector) -> Result<Vec<WireDot>, EncodeError> {
        // A vector repeats no replica. Searching its own entries too would make sealing quadratic in `deps`.
        let count = self.replicas.len();
        collect_exact(
            vector.iter().map(|(replica, seq)| Ok((self.index_among(count, replica)?, seq))),
        )
    }

    pub(crate) fn replicas(&self) -> &[ReplicaId] {
        &self.replicas
    }

    pub(crate) fn into_replicas(self) -> Vec<ReplicaId> {
        self.replicas
    }

    pub(crate) fn truncate(&mut self, count: usize) {
        self.replicas.truncate(count);
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct ReplicaLookup<'a> {
    replicas: &'a [ReplicaId],
    context: Option<&'a VersionVector>,
}

impl From<Vec<ReplicaId>> for ReplicaTable {
    fn from(replicas: Vec<ReplicaId>) -> Self {
        Self { replicas, ..Self::default() }
    }
}

/// Converts a sequence to its offset below `context`, or back. A context of 0 leaves it unchanged.
fn offset_below(context: u64, seq: u64) -> u64 {
    if context == 0 { seq } else { context.wrapping_sub(seq) }
}

impl<'a> ReplicaLookup<'a> {
    pub(crate) fn new(replicas: &'a [ReplicaId]) -> Result<Self, DecodeError> {
        at_most(TABLE, replicas.len(), STREAMS_MAX)?;
        Ok(Self { replicas, context: None })
    }

    /// Decodes dots as offsets below `context`.
    pub(crate) fn relative_to(self, context: &'a VersionVector) -> Self {
        Self { context: Some(context), ..self }
    }

    pub(crate) fn get(&self, index: u32) -> Result<ReplicaId, DecodeError> {
        let at = usize::try_from(index).unwrap_or(usize::MAX);
        self.replicas.get(at).copied().ok_or(DecodeError::Malformed { what: "replica index" })
    }

    /// Decodes a dot, whose sequence must be at least 1.
    pub(crate) fn dot(&self, (index, seq): WireDot) -> Result<Dot, DecodeError> {
        let replica = self.get(index)?;
        let seq = offset_below(self.context.map_or(0, |context| context.get(&replica)), seq);
        require("dot", seq > 0)?;
        Ok(Dot::new(replica, seq))
    }

    pub(crate) fn dots(&self, dots: &[WireDot]) -> Result<Vec<Dot>, DecodeError> {
        collect_exact(dots.iter().map(|dot| self.dot(*dot)))
    }

    pub(crate) fn vector(&self, entries: &[WireDot]) -> Result<VersionVector, DecodeError> {
        let entries = entries.iter().map(|(index, seq)| self.get(*index).map(|id| (id, *seq)));
        decode_vector(collect_exact(entries)?)
    }
}
