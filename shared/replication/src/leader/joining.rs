//! The leader repairs differences between regions by joining a peer's whole state of an item.
//!
//! A join has no dot, because it adds only writes that the log has or should have delivered. A repair
//! therefore joins only states whose changes are applied here. Any other write would be visible before its
//! causes.

use tombolo_causality::{Dot, HybridTimestamp, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{Disputed, ItemState, Side};

use super::{Applier, Leader};
use crate::ItemKey;

/// The merge authority decides which side is right when two regions disagree about a write.
///
/// Each side lists the regions known to hold its state, and the longer list wins every dispute. On a tie, or
/// if a list is empty, the side that lists the write's author wins. If both or neither do, the dispute stays
/// open.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Voices {
    /// The regions that back the local state.
    pub ours: Vec<RegionId>,
    /// The regions that back the peer's state.
    pub theirs: Vec<RegionId>,
    /// The peer's quarantined changes, ascending. Its states exclude their effects.
    pub set_aside: Vec<Dot>,
    /// The peer's collection horizon, if it may be ahead. The peer's later writes do not name the collected
    /// tombstones.
    pub cut: VersionVector,
}

/// The changes that a joined state may have seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Only changes that are applied here.
    Applied,
    /// Later changes too, because the region serves nothing until it has applied them.
    Ahead,
}

/// The reason why a state was not joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NotJoined {
    /// The table does not exist.
    #[error("there is no such table")]
    NoSuchTable,
    /// The state's data type differs from the table's.
    #[error("the state is of another data type than its table's")]
    WrongType,
    /// It has seen changes that are not applied here yet.
    #[error("the state has seen what is not here yet")]
    Ahead,
    /// The state has a stamp later than that of any applied change.
    #[error("the state tells of a write that nobody has stamped so")]
    UnknownStamp,
    /// The state may include a change that is quarantined here but not at the peer.
    #[error("the state may show what is set aside here")]
    SetAside,
    /// The states disagree about a write, and neither side has authority over it.
    #[error("two regions tell differently of a write of a third")]
    Disputed,
}

impl NotJoined {
    /// Returns true if no correct region could have sent the state.
    pub fn is_refused(self) -> bool {
        matches!(self, Self::WrongType | Self::UnknownStamp)
    }
}

impl Voices {
    /// Returns the authority at the responder `own` of a comparison whose initiator is backed by
    /// `speaks_for`.
    pub fn of_answerer(own: RegionId, speaks_for: &[RegionId], set_aside: Vec<Dot>) -> Self {
        Self { ours: vec![own], theirs: speaks_for.to_vec(), set_aside, ..Self::default() }
    }

    /// The side that more regions are known to agree with.
    fn majority(&self) -> Option<Side> {
        match (self.ours.len(), self.theirs.len()) {
            (0, _) | (_, 0) => None,
            (ours, theirs) if ours > theirs => Some(Side::Ours),
            (ours, theirs) if theirs > ours => Some(Side::Theirs),
            _ => None,
        }
    }

    /// Picks the correct side for a write that only `holds` has: one side lost the write, or the other lost
    /// its replacement. Between two single regions the holder wins, because an extra value can be deleted
    /// again. A region without authority accepts its peer's writes and spreads none.
    fn side_of_loss(&self, holds: Side) -> Option<Side> {
        let is_right = match (&*self.ours, &*self.theirs) {
            ([], [_, ..]) => holds == Side::Theirs,
            ([_, ..], []) => holds == Side::Ours,
            ([ours], [theirs]) => ours != theirs,
            _ => false,
        };
        self.majority().or(is_right.then_some(holds))
    }

    fn side(&self, replica: &ReplicaId) -> Option<Side> {
        let speaks = |voices: &[RegionId]| voices.contains(&replica.region);
        if let Some(side) = self.majority() {
            return Some(side);
        }
        match (speaks(&self.ours), speaks(&self.theirs)) {
            (true, false) => Some(Side::Ours),
            (false, true) => Some(Side::Theirs),
            _ => None,
        }
    }
}

impl Leader {
    /// Joins `theirs` into the item's current state `ours`. Returns the new state, or `None` if it is
    /// unchanged.
    pub fn join(
        &self,
        item: &ItemKey,
        ours: Option<&ItemState>,
        theirs: &ItemState,
        voices: &Voices,
        reach: Reach,
    ) -> Result<Option<ItemState>, NotJoined> {
        self.applier.join_states(item, ours, theirs, voices, reach)
    }
}

impl Applier {
    pub(super) fn join_states(
        &self,
        item: &ItemKey,
        ours: Option<&ItemState>,
        theirs: &ItemState,
        voices: &Voices,
        reach: Reach,
    ) -> Result<Option<ItemState>, NotJoined> {
        let definition = self.catalog().by_id(&item.table).ok_or(NotJoined::NoSuchTable)?;
        let shape = &definition.shape;
        if shape.data_type != theirs.data_type() {
            return Err(NotJoined::WrongType);
        }
        let mut theirs = theirs.clone();
        // Neither side may bring back tombstones that the other has collected.
        let mut next = match ours {
            Some(ours) => ours.clone(),
            None => ItemState::new(shape.data_type),
        };
        let mut cut = self.catalog().cut_in(&item.table).clone();
        if definition.forgets_removals() {
            cut.join(&voices.cut);
        }
        let ours = next.clone();
        next.forget_beside(&theirs, &cut);
        let before = next.clone();
        // A state transfer cannot skip an item, so it leaves disputes to a later comparison.
        let otherwise = (reach != Reach::Applied).then_some(Side::Ours);
        let agreed = next.agree(&mut theirs, |replica| voices.side(replica).or(otherwise));
        agreed.map_err(|Disputed| NotJoined::Disputed)?;
        if reach == Reach::Applied && !self.applied().descends(theirs.context()) {
            return Err(NotJoined::Ahead);
        }
        // A context does not list single changes, so skip any state that may include a quarantined one.
        let shows_exception = |dot: &Dot| {
            theirs.context().contains(dot) && voices.set_aside.binary_search(dot).is_err()
        };
        if self.exceptions().dots().any(|dot| shows_exception(&dot)) {
            return Err(NotJoined::SetAside);
        }
        let is_unknown = |stamp: HybridTimestamp| stamp.time() > self.latest_stamp();
        if reach == Reach::Applied && theirs.latest_stamp().is_some_and(is_unknown) {
            return Err(NotJoined::UnknownStamp);
        }
        // A change that the peer has quarantined explains why the two sides hold different writes.
        let has_seen = |dot: &Dot| theirs.context().contains(dot) || next.context().contains(dot);
        if reach == Reach::Applied && !voices.set_aside.iter().any(has_seen) {
            let settled = next.settle_losses(&mut theirs, |holds| voices.side_of_loss(holds));
            settled.map_err(|Disputed| NotJoined::Disputed)?;
        }
        if theirs.forget_beside(&ours, &cut) {
            shape.resolver.resolver().join_states(&mut next, &theirs);
        }
        Ok((before != next).then_some(next))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::{HybridTimestamp, Incarnation};
    use tombolo_datatypes::{DataType, Element, JsonText, Operation};
    use tombolo_resolvers::ResolverKind;

    use super::*;
    use crate::leader::Command;
    use crate::{
        Catalog, Change, Consistency, Exceptions, Key, SetAside, Strategy, TableId, TableName,
        TableShape,
    };

    fn region(name: &str) -> RegionId {
        RegionId::new(name).unwrap()
    }

    /// Region `a` with a table, and region `b` that has applied all that `a` has.
    fn two_regions() -> (Leader, Leader, ItemKey) {
        two_regions_with(ResolverKind::LastWriteWins)
    }

    fn two_regions_with(resolver: ResolverKind) -> (Leader, Leader, ItemKey) {
        let [mut a, mut b] = ["a", "b"].map(|name| {
            let nothing =
                Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, Catalog::default());
            Leader::resume(ReplicaId::new(region(name), Incarnation(1)), nothing)
        });
        let is_set = resolver == ResolverKind::AddWins;
        let data_type = if is_set { DataType::Set } else { DataType::Register };
        let (strategy, consistency) = (Strategy::MultiLeader, Consistency::Eventual);
        let shape = TableShape { data_type, resolver, strategy, consistency };
        let change = a.define(1_000, &TableName::new("notes").unwrap(), &shape).unwrap().unwrap();
        apply(&mut b, &change);
        let item = ItemKey { table: TableId(change.dot), key: Key::new("k").unwrap() };
        (a, b, item)
    }

    fn apply(leader: &mut Leader, change: &Change) {
        let state = |_: &ItemKey| Ok::<_, core::convert::Infallible>(None::<Arc<ItemState>>);
        leader.apply(change, state).unwrap();
    }

    fn put(leader: &mut Leader, item: &ItemKey, value: i64) -> (Change, ItemState) {
        let command = Command::new(item.clone(), Operation::Put(JsonText::from(value)));
        let decided = leader.decide(2_000, command, None).unwrap();
        (decided.change, decided.state)
    }

    fn voices(ours: &str, theirs: &str) -> Voices {
        let (ours, theirs) = (vec![region(ours)], vec![region(theirs)]);
        Voices { ours, theirs, ..Voices::default() }
    }

    #[test]
    fn what_was_applied_and_lost_is_joined_again() {
        let (mut a, mut b, item) = two_regions();
        let (change, state) = put(&mut a, &item, 1);
        let voices = voices("b", "a");
        // The write would be visible before its causes until the log delivers it.
        assert_eq!(b.join(&item, None, &state, &voices, Reach::Applied), Err(NotJoined::Ahead));
        apply(&mut b, &change);
        assert_eq!(b.join(&item, None, &state, &voices, Reach::Applied), Ok(Some(state.clone())));
        assert_eq!(b.join(&item, Some(&state), &state, &voices, Reach::Applied), Ok(None));
    }

    #[test]
    fn what_no_region_could_have_sent_is_refused() {
        let (mut a, mut b, item) = two_regions();
        let (change, state) = put(&mut a, &item, 1);
        apply(&mut b, &change);
        let refused = |item: &ItemKey, state: &ItemState| {
            b.join(item, None, state, &voices("b", "a"), Reach::Applied).unwrap_err()
        };
        let error = refused(&item, &ItemState::new(DataType::Flag));
        assert_eq!((error, error.is_refused()), (NotJoined::WrongType, true));
        let table = TableId(Dot::new(a.replica(), 9));
        let error = refused(&ItemKey { table, ..item.clone() }, &state);
        assert_eq!((error, error.is_refused()), (NotJoined::NoSuchTable, false));

        // The same change gets a stamp later than any applied one.
        let mut late = ItemState::new(DataType::Register);
        let crate::Body::Items(items) = &change.body else { unreachable!("a put writes items") };
        late.apply(change.dot, HybridTimestamp::new(9_000, 0), &items[0].delta);
        let error = refused(&item, &late);
        assert_eq!((error, error.is_refused()), (NotJoined::UnknownStamp, true));
    }

    #[test]
    fn of_one_write_told_of_in_two_ways_its_author_is_right() {
        let (mut a, mut b, item) = two_regions();
        let (change, right) = put(&mut a, &item, 1);
        apply(&mut b, &change);
        let mut wrong = ItemState::new(DataType::Register);
        let crate::Body::Items(items) = &change.body else { unreachable!("a put writes items") };
        let mut delta = items[0].delta.clone();
        delta.body = tombolo_datatypes::DeltaBody::Register(tombolo_datatypes::RegisterDelta(
            Some(Some(JsonText::from(2)).into()),
        ));
        wrong.apply(change.dot, change.stamp, &delta);
        let joined = b.join(&item, Some(&wrong), &right, &voices("b", "a"), Reach::Applied);
        assert_eq!(joined, Ok(Some(right.clone())));
        assert_eq!(
            a.join(&item, Some(&right), &wrong, &voices("a", "b"), Reach::Applied),
            Ok(None)
        );
        // The dispute stays open if neither side, or both, has the author's authority.
        for voices in [voices("b", "c"), voices("a", "a"), Voices::default()] {
            let joined = a.join(&item, Some(&right), &wrong, &voices, Reach::Applied);
            assert_eq!(joined, Err(NotJoined::Disputed), "{voices:?}");
        }
    }

    #[test]
    fn two_regions_that_agree_are_believed_against_the_author() {
        let write = Dot::new(ReplicaId::new(region("b"), Incarnation(1)), 1);
        let side = |ours: &[&str], theirs: &[&str]| {
            let [ours, theirs] =
                [ours, theirs].map(|names| names.iter().map(|n| region(n)).collect());
            Voices { ours, theirs, ..Voices::default() }.side(&write.replica)
        };
        assert_eq!(side(&["a"], &["b"]), Some(Side::Theirs));
        assert_eq!(side(&["a", "c"], &["b"]), Some(Side::Ours));
        assert_eq!(side(&["b"], &["a", "c"]), Some(Side::Theirs), "the author sees it as well");
        assert_eq!(side(&["a", "c"], &["d"]), Some(Side::Ours));
        // An empty authority wins nothing, and equal authorities settle nothing.
        assert_eq!(side(&[], &["b"]), Some(Side::Theirs));
        assert_eq!((side(&[], &["a"]), side(&["b"], &["b"])), (None, None));
    }

    /// A join excludes the quarantined change in both scopes.
    #[test]
    fn what_was_set_aside_does_not_come_back_with_a_state() {
        let (mut a, b, item) = two_regions();
        let (before, _) = put(&mut a, &item, 1);
        let (change, state) = put(&mut a, &item, 2);
        let exceptions: Exceptions = [(change.dot, SetAside::Unseen)].into_iter().collect();
        let b = |applied: u64| {
            let vector = [(a.replica(), applied)].into_iter().collect();
            let applier = Applier::resume(vector, change.stamp, Catalog::clone(b.catalog()));
            Leader::resume(b.replica(), applier.with_exceptions(exceptions.clone()))
        };
        let b = b(change.dot.seq);
        for reach in [Reach::Applied, Reach::Ahead] {
            let joined = b.join(&item, None, &state, &voices("b", "a"), reach);
            assert_eq!(joined, Err(NotJoined::SetAside));
            // A peer that also quarantined the change has none of its effects.
            let same = Voices { set_aside: vec![change.dot], ..voices("b", "c") };
            assert_eq!(b.join(&item, None, &state, &same, reach), Ok(Some(state.clone())));
            // States from before the change are still joined.
            let mut earlier = ItemState::new(DataType::Register);
            let crate::Body::Items(items) = &before.body else { unreachable!("a put") };
            earlier.apply(before.dot, before.stamp, &items[0].delta);
            let joined = b.join(&item, None, &earlier, &voices("b", "a"), reach);
            assert_eq!(joined, Ok(Some(earlier)));
        }
        assert!(!NotJoined::SetAside.is_refused());
    }

    /// The recipient was offline and still holds the tombstone, which the new write does not name.
    #[test]
    fn what_was_written_anew_after_a_deletion_that_the_giver_has_forgotten_stands() {
        for resolver in [ResolverKind::LastWriteWins, ResolverKind::Max] {
            let (mut a, mut b, item) = two_regions_with(resolver);
            let (change, written) = put(&mut a, &item, 1);
            apply(&mut b, &change);
            let delete = Command::new(item.clone(), Operation::Delete);
            let deleted = a.decide(3_000, delete, Some(&written)).unwrap();
            apply(&mut b, &deleted.change);
            let away = a.applied().clone();
            a.decide_cut(4_000, away.clone()).unwrap().unwrap();
            let anew = Command::new(item.clone(), Operation::Put(JsonText::from(0)));
            let anew = a.decide(5_000, anew, Some(&deleted.state)).unwrap().state;
            let voices = Voices { cut: a.catalog().cut().clone(), ..voices("b", "a") };
            let joined = b.join(&item, Some(&deleted.state), &anew, &voices, Reach::Ahead);
            assert_eq!(joined, Ok(Some(anew)), "{resolver}");
        }
    }

    /// The rolled-back row holds only the removal. Its tombstone is collected there, so it looks replaced.
    #[test]
    fn a_row_set_back_to_before_an_adding_does_not_end_the_removing_beside_it() {
        let (mut a, mut b, item) = two_regions_with(ResolverKind::AddWins);
        let element = |value: i64| Element::new(&JsonText::from(value)).unwrap();
        let edit = |leader: &mut Leader, added, removed| {
            let command = Command::new(item.clone(), Operation::Elements { added, removed });
            leader.decide(2_000, command, None).unwrap()
        };
        let removing = edit(&mut a, vec![element(1)], vec![element(2)]);
        let adding = edit(&mut b, vec![element(2)], vec![]).change;
        apply(&mut a, &adding);
        apply(&mut b, &removing.change);
        let mut whole = removing.state.clone();
        let crate::Body::Items(items) = &adding.body else { unreachable!("it writes items") };
        whole.apply(adding.dot, adding.stamp, &items[0].delta);
        let all = a.applied().clone();
        apply(&mut b, &a.decide_cut(3_000, all.clone()).unwrap().unwrap());

        let mut set_back = removing.state;
        assert!(set_back.forget(&all));
        let joined = b.join(&item, Some(&whole), &set_back, &voices("b", "a"), Reach::Applied);
        assert_eq!(joined, Ok(None));
        let joined = a.join(&item, Some(&set_back), &whole, &voices("a", "b"), Reach::Applied);
        assert_eq!(joined, Ok(Some(whole)));
    }

    #[test]
    fn a_lost_row_is_repaired_also_where_its_item_was_written_since() {
        let (mut a, mut b, item) = two_regions_with(ResolverKind::AddWins);
        let element = |value: i64| Element::new(&JsonText::from(value)).unwrap();
        let add = |leader: &mut Leader, value, state: Option<&ItemState>| {
            let operation = Operation::Elements { added: vec![element(value)], removed: vec![] };
            leader.decide(2_000, Command::new(item.clone(), operation), state).unwrap()
        };
        let first = add(&mut a, 1, None);
        let second = add(&mut a, 2, None);
        apply(&mut b, &first.change);
        apply(&mut b, &second.change);
        let mut whole = first.state;
        let crate::Body::Items(items) = &second.change.body else {
            unreachable!("it writes items")
        };
        whole.apply(second.change.dot, second.change.stamp, &items[0].delta);
        let lost = second.state;
        assert_eq!(lost.context(), whole.context());

        let join = |leader: &Leader, ours, theirs, ours_voices: &[&str], theirs_voices: &[&str]| {
            let [ours_voices, theirs_voices] = [ours_voices, theirs_voices]
                .map(|names| names.iter().map(|name| region(name)).collect());
            let voices = Voices { ours: ours_voices, theirs: theirs_voices, ..Voices::default() };
            leader.join(&item, Some(ours), theirs, &voices, Reach::Applied)
        };
        // Either of two regions may be the damaged one, so the write is kept.
        assert_eq!(join(&a, &lost, &whole, &["a"], &["b"]), Ok(Some(whole.clone())));
        assert_eq!(join(&b, &whole, &lost, &["b"], &["a"]), Ok(None));
        // The dispute stays open until other peers are compared. Then the majority wins.
        assert_eq!(join(&a, &lost, &whole, &["b"], &["b"]), Err(NotJoined::Disputed));
        assert_eq!(join(&a, &lost, &whole, &["a"], &["b", "c"]), Ok(Some(whole.clone())));
        assert_eq!(join(&b, &whole, &lost, &["b"], &["a", "c"]), Ok(Some(lost.clone())));
        // A region that agrees with no peer accepts their writes and spreads none.
        assert_eq!(join(&a, &lost, &whole, &[], &["b"]), Ok(Some(whole.clone())));
        assert_eq!(join(&b, &whole, &lost, &["b"], &[]), Ok(None));
        assert_eq!(join(&a, &whole, &lost, &[], &["b"]), Err(NotJoined::Disputed));
        assert_eq!(join(&b, &lost, &whole, &["b"], &[]), Err(NotJoined::Disputed));
    }

    /// A state transfer joins states before their changes are applied, regardless of their stamps.
    #[test]
    fn ahead_of_what_is_applied_everything_is_joined() {
        let (mut a, b, item) = two_regions();
        let command = Command::new(item.clone(), Operation::Put(JsonText::from(1)));
        let state = a.decide(30 * 86_400_000, command, None).unwrap().state;
        let joined = b.join(&item, None, &state, &voices("b", "c"), Reach::Ahead);
        assert_eq!(joined, Ok(Some(state)));
    }
}
