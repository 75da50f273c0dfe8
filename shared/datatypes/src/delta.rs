//! A delta describes one change's effect on one item, and the writes that it replaces.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};

use crate::{
    ConflictDecisions, CounterDelta, DataType, Element, Entry, FlagDelta, Outcome, Presence,
    RegisterDelta, SetDelta, WriteId,
};

/// The largest encoded size of a replaced dot.
pub(crate) const DOT_BYTES: usize = 12;

/// One change's effect on one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delta {
    /// The exact dots that the delta replaces, sorted. They never affect delivery order.
    pub ctx: Vec<Dot>,
    /// The effect, by data type.
    pub body: DeltaBody,
    /// The decisions about lost writes, if the delta settles a conflict.
    pub decisions: Option<Box<ConflictDecisions>>,
}

/// A delta's effect, by data type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeltaBody {
    /// A write to a register.
    Register(RegisterDelta),
    /// An increment or a reset of a counter.
    Counter(CounterDelta),
    /// Elements added to and removed from a set.
    Set(SetDelta),
    /// A write to a flag.
    Flag(FlagDelta),
}

impl Delta {
    /// The most writes that a delta may replace or settle, per item or set element.
    pub const REPLACED_MAX: usize = 4096;

    /// Creates a delta for [`Self::supersede`] to fill, or `None` for a counter, whose writes never lose.
    pub fn empty(data_type: DataType) -> Option<Self> {
        let body = match data_type {
            DataType::Register => DeltaBody::Register(RegisterDelta(None)),
            DataType::Set => DeltaBody::Set(SetDelta::default()),
            DataType::Flag => DeltaBody::Flag(FlagDelta(None)),
            DataType::Counter => return None,
        };
        Some(Self::new(Vec::new(), body))
    }

    /// Creates a delta that settles no conflict.
    pub fn new(ctx: Vec<Dot>, body: DeltaBody) -> Self {
        Self { ctx, body, decisions: None }
    }

    /// Marks the write `dot` as replaced, in the item or in a set element.
    pub fn supersede(&mut self, element: Option<&Element>, dot: Dot) {
        let replaced = match (element, &mut self.body) {
            (Some(element), DeltaBody::Set(delta)) => {
                &mut delta.touched.entry(element.clone()).or_default().replaced
            }
            _ => &mut self.ctx,
        };
        if let Err(at) = replaced.binary_search(&dot) {
            replaced.insert(at, dot);
        }
    }

    /// True if `has_seen` holds for every referenced write: replaced and settled writes, the deletion that
    /// opened the generation, and the start of each reset tally.
    pub fn references_only(&self, has_seen: impl Fn(&Dot) -> bool) -> bool {
        let in_body = match &self.body {
            DeltaBody::Register(RegisterDelta(write)) => {
                let generation = write.as_ref().and_then(|write| write.generation.as_ref());
                generation.is_none_or(|generation| has_seen(&generation.dot))
            }
            DeltaBody::Counter(CounterDelta::Reset(tallies)) => tallies
                .iter()
                .all(|(replica, tally)| has_seen(&Dot::new(*replica, tally.restarted_at.max(1)))),
            DeltaBody::Set(delta) => {
                delta.touched.values().flat_map(|touch| &touch.replaced).all(&has_seen)
            }
            DeltaBody::Counter(CounterDelta::Adjusted(_) | CounterDelta::Restarted(_))
            | DeltaBody::Flag(_) => true,
        };
        let settled = self.decisions.iter().flat_map(|decisions| decisions.outcomes.keys());
        in_body && self.ctx.iter().chain(settled).all(has_seen)
    }

    /// Returns the dots that the delta replaces in the item or in a set element.
    pub fn superseded(&self, element: Option<&Element>) -> &[Dot] {
        match (element, &self.body) {
            (Some(element), DeltaBody::Set(delta)) => {
                delta.touched.get(element).map_or(&[], |touch| &*touch.replaced)
            }
            _ => &self.ctx,
        }
    }

    /// Settles the write `dot` instead of replacing it. One delta's decisions must share their `element`.
    pub fn settle(&mut self, element: Option<&Element>, dot: Dot, outcome: Outcome) {
        match (element, &mut self.body) {
            (Some(element), DeltaBody::Set(delta)) => {
                if let Some(touch) = delta.touched.get_mut(element) {
                    touch.replaced.retain(|replaced| *replaced != dot);
                }
            }
            _ => self.ctx.retain(|replaced| *replaced != dot),
        }
        let undecided =
            || ConflictDecisions { element: element.cloned(), outcomes: BTreeMap::new() };
        let decisions = self.decisions.get_or_insert_with(|| Box::new(undecided()));
        decisions.outcomes.insert(dot, outcome);
    }

    /// Returns the length of the longest list of replaced or settled writes.
    pub fn longest_dot_list(&self) -> usize {
        let touched = match &self.body {
            DeltaBody::Set(set) => Some(set.touched.values()),
            _ => None,
        };
        let replaced = touched.into_iter().flatten().map(|touch| touch.replaced.len());
        let settled = self.decisions.iter().map(|decisions| decisions.outcomes.len());
        replaced.chain(settled).fold(self.ctx.len(), usize::max)
    }

    /// Estimates the encoded size from above, ignoring a counter's short body.
    pub fn bytes(&self) -> usize {
        let body = match &self.body {
            DeltaBody::Register(RegisterDelta(write)) => {
                let value = write.as_ref().and_then(|write| write.value.as_ref());
                value.map_or(0, |value| value.as_str().len())
            }
            DeltaBody::Set(delta) => delta.bytes(),
            DeltaBody::Counter(_) | DeltaBody::Flag(_) => 0,
        };
        let decisions = self.decisions.as_deref().map_or(0, |decisions| {
            let element = decisions.element.as_ref().map_or(0, crate::set::element_bytes);
            element + (DOT_BYTES + 1) * decisions.outcomes.len()
        });
        body + decisions + DOT_BYTES * self.ctx.len()
    }

    /// Returns the most bytes that [`Self::supersede`] adds.
    pub fn supersede_bytes(element: Option<&Element>) -> usize {
        DOT_BYTES + element.map_or(0, crate::set::element_bytes)
    }
}

impl DeltaBody {
    /// Returns the data type.
    pub fn data_type(&self) -> DataType {
        match self {
            Self::Register(_) => DataType::Register,
            Self::Counter(_) => DataType::Counter,
            Self::Set(_) => DataType::Set,
            Self::Flag(_) => DataType::Flag,
        }
    }
}

/// The resolver's view of the item on which an operation builds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Basis {
    /// The dots that a write replaces, sorted.
    pub ctx: Vec<Dot>,
    /// True if the item has a visible value.
    pub is_visible: bool,
    /// The deletion that opened the current generation, if the resolver uses generations.
    pub generation: Option<WriteId>,
    /// The side that wins in a set.
    pub wins: Presence,
    /// The client's version, if given. All its writes to a touched set element are replaced, winning or not.
    pub version: Option<VersionVector>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DeltaHeader<'a> {
    pub(crate) dot: Dot,
    pub(crate) stamp: HybridTimestamp,
    pub(crate) ctx: &'a [Dot],
}

impl DeltaHeader<'_> {
    pub(crate) fn entry<T>(&self, value: T) -> Entry<T> {
        Entry::new(WriteId { stamp: self.stamp, dot: self.dot }, value)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tombolo_causality::{Incarnation, RegionId, ReplicaId};

    use super::*;
    use crate::set::ElementDelta;
    use crate::{JsonText, Tally, Write};

    fn dot(seq: u64) -> Dot {
        Dot::new(ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1)), seq)
    }

    #[test]
    fn every_referenced_dot_is_checked() {
        let referenced = dot(7);
        let delta = |ctx: &[Dot], body| Delta::new(ctx.to_vec(), body);
        let flag = || DeltaBody::Flag(FlagDelta(Some(true)));
        let generation = Some(Box::new(WriteId { dot: referenced, stamp: HybridTimestamp::ZERO }));
        let write = Write { value: Some(JsonText::from(1)), generation };
        let touch = ElementDelta { replaced: vec![referenced], presence: None };
        let element = Element::new(&JsonText::from(1)).unwrap();
        let touched = BTreeMap::from([(element, touch)]);
        let tallies = BTreeMap::from([(referenced.replica, Tally { up: 1, ..Tally::default() })]);
        let mut settles = delta(&[], flag());
        settles.settle(None, referenced, Outcome::Dismissed);
        let seen = |seq: u64| move |dot: &Dot| dot.seq <= seq;
        for (delta, seq) in [
            (delta(&[dot(1), referenced], flag()), 7),
            (delta(&[], DeltaBody::Register(RegisterDelta(Some(write)))), 7),
            (delta(&[], DeltaBody::Set(SetDelta { touched, exists: true })), 7),
            (delta(&[], DeltaBody::Counter(CounterDelta::Reset(tallies))), 1),
            (settles, 7),
        ] {
            assert!(
                delta.references_only(seen(seq)) && !delta.references_only(seen(seq - 1)),
                "{delta:?}"
            );
        }
        assert!(delta(&[], flag()).references_only(seen(0)));
    }
}
