//! A delta describes one change's effect on one item, and the writes that it replaces.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, Dot, Epoch, HybridTimestamp, ReplicaId, VersionVector};

use crate::{
    CellDelta, CellDeltas, ConflictDecisions, Content, Crdt, DataType, DeltaBody, Fields, Outcome,
    Path, Presence, Reset, Tally, WriteId,
};

/// The largest encoded size of a replaced dot.
pub(crate) const DOT_BYTES: usize = 12;

/// One change's effect on one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delta {
    /// The exact dots that the delta replaces in the root cell, sorted. They never affect delivery order.
    pub ctx: Vec<Dot>,
    /// The effect, by data type.
    pub body: DeltaBody,
    /// The term of the global claim whose rank the write keeps, or 0. See [`Self::stamp`].
    pub claim_term: u32,
    /// The [time](HybridTimestamp::to_bits) of a write whose item is ahead of the clock, or 0. See [`Self::stamp`].
    pub own_time: u64,
    /// The decisions about lost writes, if the delta settles a conflict.
    pub decisions: Option<Box<ConflictDecisions>>,
    /// The effect on the deadlines. A write that never expires has none.
    pub deadline: Option<Box<crate::Deadline>>,
}

/// The new names of the changes after a fork.
pub trait Renaming {
    /// Returns the new dot of a change.
    fn dot(&self, dot: Dot) -> Dot;

    /// Returns the replica that takes over the later changes of `replica`, if that has forked.
    fn successor(&self, replica: ReplicaId) -> Option<ReplicaId>;

    /// Returns the new names of all changes in `vector`.
    fn vector(&self, vector: &VersionVector) -> VersionVector;

    /// Splits a running total of `replica` into its value at the fork and the successor's share. Returns
    /// `None` if the former is unknown.
    fn split(&self, replica: ReplicaId, total: Tally) -> Option<(Tally, Tally)>;

    /// Returns the share that `replica` had at the fork in a leaf of a Redis key. The first write after the fork
    /// has `found` it.
    fn share_at_fork(
        &self,
        _path: &Path,
        _replica: ReplicaId,
        found: Option<Reset>,
    ) -> Option<Reset> {
        found
    }
}

impl Delta {
    /// The most writes that a delta may replace or settle per cell.
    pub const REPLACED_MAX: usize = 4096;

    /// The first protocol that reads [`Self::own_time`].
    pub const OWN_TIME_PROTOCOL_MIN: u8 = 7;

    /// Creates a delta for [`Self::supersede`] to fill, or `None` if the data type's writes never lose.
    pub fn empty(data_type: DataType) -> Option<Self> {
        let body = dispatch!(data_type, DataType::<T> => T::empty_delta()?.into());
        Some(Self::new(Vec::new(), body))
    }

    /// Creates a delta that settles no conflict.
    pub fn new(ctx: Vec<Dot>, body: DeltaBody) -> Self {
        Self { ctx, body, claim_term: 0, own_time: 0, decisions: None, deadline: None }
    }

    /// Returns the stamp of the write, given that of its change. The delta may raise its claim term and its time.
    pub fn stamp(&self, of_change: HybridTimestamp) -> HybridTimestamp {
        let epoch = of_change.epoch();
        HybridTimestamp::from_bits(of_change.to_bits().max(self.own_time))
            .in_epoch(Epoch { claim: epoch.claim.max(self.claim_term), ..epoch })
    }

    /// Returns the id of the write, given that of its change.
    pub fn write_id(&self, change: WriteId) -> WriteId {
        WriteId { stamp: self.stamp(change.stamp), ..change }
    }

    /// Marks the write `dot` as replaced, in the item or at a path.
    pub fn supersede(&mut self, path: Option<&Path>, dot: Dot) {
        let leaf = path.and_then(|path| {
            dispatch!(&mut self.body, DeltaBody::<T>(body) => {
                Some(&mut T::leaves_mut(body)?.entry(path.clone()).or_default().replaced)
            })
        });
        let replaced = leaf.unwrap_or(&mut self.ctx);
        if let Err(at) = replaced.binary_search(&dot) {
            replaced.insert(at, dot);
        }
    }

    /// Returns the dots that the delta replaces in the item or at a path.
    pub fn superseded(&self, path: Option<&Path>) -> &[Dot] {
        let leaf = path.and_then(|path| {
            dispatch!(&self.body, DeltaBody::<T>(body) => {
                Some(T::delta_writes(body).1?.get(path).map_or(&[][..], |leaf| &leaf.replaced))
            })
        });
        leaf.unwrap_or(&self.ctx)
    }

    /// Returns the replaced dots of each leaf that the delta touches.
    pub fn superseded_in_leaves(&self) -> Vec<&[Dot]> {
        let mut all = Vec::with_capacity(self.leaf_count());
        self.visit_superseded_in_leaves(&mut |replaced| all.push(replaced));
        all
    }

    /// Does [`Self::superseded_in_leaves`] without building the list.
    pub fn visit_superseded_in_leaves<'a>(&'a self, visit: &mut dyn FnMut(&'a [Dot])) {
        dispatch!(&self.body, DeltaBody::<T>(body) => {
            let Some(leaves) = T::delta_writes(body).1 else { return };
            for leaf in leaves.values() {
                visit(&leaf.replaced);
            }
        });
    }

    /// Returns the number of leaves that the delta touches.
    pub fn leaf_count(&self) -> usize {
        dispatch!(&self.body, DeltaBody::<T>(body) => T::delta_writes(body).1.map_or(0, BTreeMap::len))
    }

    /// Returns the leaves that the delta touches or decides about.
    pub(crate) fn paths(&self) -> Vec<&Path> {
        let decided = self.decisions.as_ref().and_then(|decisions| decisions.element.as_ref());
        dispatch!(&self.body, DeltaBody::<T>(body) => {
            T::delta_writes(body).1.into_iter().flat_map(BTreeMap::keys).chain(decided).collect()
        })
    }

    /// Settles the write `dot` instead of replacing it. One delta's decisions must share their `path`.
    pub fn settle(&mut self, path: Option<&Path>, dot: Dot, outcome: Outcome) {
        let replaced = match path {
            Some(path) => dispatch!(&mut self.body, DeltaBody::<T>(body) => {
                T::leaves_mut(body).and_then(|it| it.get_mut(path)).map(|leaf| &mut leaf.replaced)
            }),
            None => Some(&mut self.ctx),
        };
        if let Some(replaced) = replaced {
            replaced.retain(|replaced| *replaced != dot);
        }
        let undecided = || ConflictDecisions { element: path.cloned(), outcomes: BTreeMap::new() };
        let decisions = self.decisions.get_or_insert_with(|| Box::new(undecided()));
        decisions.outcomes.insert(dot, outcome);
    }

    /// Marks a delta that only prunes conflicts, by dismissing the write `dot`, which it replaces.
    ///
    /// The dismissal has no effect on a state. Without it, all releases would report the delta of a flag, a set or a
    /// document as a deletion.
    pub fn mark_as_pruning(&mut self, path: Option<&Path>, dot: Dot) {
        self.settle(path, dot, Outcome::Dismissed);
        self.supersede(path, dot);
    }

    /// True if the delta only prunes conflicts; see [`Self::mark_as_pruning`].
    pub fn is_pruning(&self) -> bool {
        self.decisions.as_deref().is_some_and(|ConflictDecisions { element, outcomes }| {
            let replaced = self.superseded(element.as_ref());
            outcomes.iter().all(|(dot, outcome)| {
                *outcome == Outcome::Dismissed && replaced.binary_search(dot).is_ok()
            })
        })
    }

    /// True if `has_seen` holds for every write that the delta replaces, settles or otherwise names.
    pub fn references_only(&self, has_seen: impl Fn(&Dot) -> bool) -> bool {
        let settled = self.decisions.iter().flat_map(|decisions| decisions.outcomes.keys());
        let replaced = self.superseded_in_leaves().into_iter().flatten().chain(&self.ctx);
        let mut superseded = self.deadline.iter().flat_map(|deadline| deadline.seen.iter());
        replaced.chain(settled).all(&has_seen)
            && superseded.all(|(replica, seq)| has_seen(&Dot::new(replica, seq)))
            && dispatch!(&self.body, DeltaBody::<T>(body) => T::references_only(body, &has_seen))
    }

    /// Returns a delta of `author` with the new names of all writes that it names. The error is a running
    /// total that cannot be split.
    pub fn renamed(&self, author: ReplicaId, to: &dyn Renaming) -> Result<Self, Tally> {
        let rename = |dots: &mut Vec<Dot>| {
            *dots = dots.iter().map(|dot| to.dot(*dot)).collect();
            dots.sort_unstable();
        };
        let mut delta = self.clone();
        rename(&mut delta.ctx);
        dispatch!(&mut delta.body, DeltaBody::<T>(body) => {
            T::rename(body, author, to)?;
            for leaf in T::leaves_mut(body).into_iter().flat_map(BTreeMap::values_mut) {
                rename(&mut leaf.replaced);
            }
        });
        if let Some(ConflictDecisions { outcomes, .. }) = delta.decisions.as_deref_mut() {
            *outcomes =
                outcomes.iter().map(|(dot, outcome)| (to.dot(*dot), *outcome)).collect_few();
        }
        if let Some(deadline) = &mut delta.deadline {
            deadline.seen = to.vector(&deadline.seen);
        }
        Ok(delta)
    }

    /// Returns the length of the longest list of replaced or settled writes.
    pub fn longest_dot_list(&self) -> usize {
        let settled = self.decisions.as_ref().map_or(0, |decisions| decisions.outcomes.len());
        let mut longest = settled.max(self.ctx.len());
        self.visit_superseded_in_leaves(&mut |replaced| longest = longest.max(replaced.len()));
        longest
    }

    /// Estimates the encoded size from above, ignoring the few bytes that every body has.
    pub fn bytes(&self) -> usize {
        let body = dispatch!(&self.body, DeltaBody::<T>(body) => {
            let (root, leaves) = T::delta_writes(body);
            root.map_or(0, Content::json_bytes) + leaves.map_or(0, leaf_bytes) + T::extra_delta_bytes(body)
        });
        let decisions = self.decisions.as_deref().map_or(0, |decisions| {
            let path = decisions.element.as_ref().map_or(0, Path::text_bytes);
            path + (DOT_BYTES + 1) * decisions.outcomes.len()
        });
        let deadline = self.deadline.as_ref().map_or(0, |it| DOT_BYTES * (1 + it.seen.len()));
        body + decisions + deadline + DOT_BYTES * self.ctx.len()
    }

    /// Returns the most bytes that [`Self::supersede`] adds.
    pub fn supersede_bytes(path: Option<&Path>) -> usize {
        DOT_BYTES + path.map_or(0, Path::bytes)
    }
}

/// Estimates the encoded size of a change's effect on leaves from above.
pub(crate) fn leaf_bytes<T: Content>(leaves: &CellDeltas<T>) -> usize {
    leaves.iter().map(|(path, leaf)| path.bytes() + leaf.bytes()).sum()
}

impl<T: Content> CellDelta<T> {
    /// Estimates its encoded size from above, without its path.
    pub(crate) fn bytes(&self) -> usize {
        self.content.as_ref().map_or(0, Content::json_bytes) + DOT_BYTES * self.replaced.len()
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
    /// The side that wins in a leaf.
    pub wins: Presence,
    /// The client's version, if given. All its writes to a touched leaf are replaced, winning or not.
    pub version: Option<VersionVector>,
    /// The declared fields, if the item is a document.
    pub fields: Fields,
    /// True if the write is a global claim, which must not merge with a rival.
    pub is_claim: bool,
}

/// The basis of an item that does not exist.
impl Default for Basis {
    fn default() -> Self {
        Self {
            ctx: Vec::new(),
            is_visible: false,
            generation: None,
            wins: Presence::Added,
            version: None,
            fields: Fields::default(),
            is_claim: false,
        }
    }
}

/// The change that carries a delta.
#[derive(Clone, Copy, Debug)]
pub struct DeltaHeader<'a> {
    pub(crate) dot: Dot,
    pub(crate) stamp: HybridTimestamp,
    /// The dots that the delta replaces in the root cell.
    pub(crate) ctx: &'a [Dot],
}

impl DeltaHeader<'_> {
    /// Returns the header of the latest possible change of `author`, for a trial.
    pub(crate) fn latest(author: ReplicaId) -> Self {
        Self { dot: Dot::new(author, u64::MAX), stamp: HybridTimestamp::MAX, ctx: &[] }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};

    use super::*;
    use crate::{
        CounterDelta, Element, ElementDelta, FlagDelta, JsonText, RegisterDelta, SetDelta, Tallies,
        Write,
    };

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
        let touch = ElementDelta { replaced: vec![referenced], content: None };
        let element = Element::new(&JsonText::from(1)).unwrap();
        let touched = BTreeMap::from([(element, touch)]);
        let tallies =
            Tallies::from_iter([(referenced.replica, Tally { up: 1, ..Tally::default() })]);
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
