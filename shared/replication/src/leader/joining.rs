//! Joining another region's whole state of an item: how differences between regions are repaired.
//!
//! What is joined has no name of its own and takes no sequence number: it brings nothing that the
//! log has not brought, or should have. So only what this region has applied is joined; were it
//! more, it would be shown before its causes.

use tombolo_causality::{Dot, HybridTimestamp, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{Disputed, ItemState, Side};

use super::{Applier, Leader};
use crate::ItemKey;

/// For whose writes each of two regions speaks, where they tell differently of one, and of which the
/// other tells nothing.
///
/// A side with more voices is believed of every write: that many regions are known to hold the same.
/// Otherwise a write's author is, and whoever is spoken for by both sides is not.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Voices {
    /// This region's.
    pub ours: Vec<RegionId>,
    /// The other region's.
    pub theirs: Vec<RegionId>,
    /// What the other region has set aside, ascending: its states show nothing of that.
    pub set_aside: Vec<Dot>,
    /// Up to where the other region has forgotten removals, where that may be further than
    /// here: what it has written anew since does not name them.
    pub cut: VersionVector,
}

/// What a state may have seen that is joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// What is applied here.
    Applied,
    /// More, since nothing is shown or decided before that is applied as well.
    Ahead,
}

/// Why a state was not joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NotJoined {
    /// The table does not exist, or no longer.
    #[error("there is no such table")]
    NoSuchTable,
    /// It is of another data type than the table.
    #[error("the state is of another data type than its table's")]
    WrongType,
    /// It has seen changes that are not applied here yet.
    #[error("the state has seen what is not here yet")]
    Ahead,
    /// It tells of a write stamped later than everything applied here, so of none that is.
    #[error("the state tells of a write that nobody has stamped so")]
    UnknownStamp,
    /// It may show what a change did that is set aside here, and was not where it comes from.
    #[error("the state may show what is set aside here")]
    SetAside,
    /// Both tell differently of a write of which neither can know.
    #[error("two regions tell differently of a write of a third")]
    Disputed,
}

impl NotJoined {
    /// Whether no region could have sent it.
    pub fn is_refused(self) -> bool {
        matches!(self, Self::WrongType | Self::UnknownStamp)
    }
}

impl Voices {
    /// Those of a comparison at its answering end, `own`, where the asker speaks for `speaks_for`.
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

    /// The side that is right about a write which only `holds` has: the other side has lost it, or this one
    /// has lost its replacement. Between two regions that speak for themselves the holder is right, because a
    /// value too many can be removed again. A region that speaks for nobody takes its peer's writes and
    /// spreads nothing.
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
    /// Joins `theirs` into the item, whose present state is `ours`. Answers the state that follows;
    /// nothing where it is the present one.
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
        // What one of both has forgotten the other does not bring back.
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
        // Where nothing may be left out, a dispute is left for a comparison to find.
        let otherwise = (reach != Reach::Applied).then_some(Side::Ours);
        let agreed = next.agree(&mut theirs, |replica| voices.side(replica).or(otherwise));
        agreed.map_err(|Disputed| NotJoined::Disputed)?;
        if reach == Reach::Applied && !self.applied().descends(theirs.context()) {
            return Err(NotJoined::Ahead);
        }
        // What a context has seen is not told by change, so whatever may be of one is left alone.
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
        // A change that one side has set aside explains why the two hold different writes.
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
        // Before the log has brought it, it would be shown before its causes.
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

        // The same change, stamped later than anybody has.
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
        // Of a third region's neither knows, and whoever says that both speak for it is not heard.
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
        // Who speaks for nobody is right about nothing, who speaks for the other settles nothing.
        assert_eq!(side(&[], &["b"]), Some(Side::Theirs));
        assert_eq!((side(&[], &["a"]), side(&["b"], &["b"])), (None, None));
    }

    /// Whether before or after the change itself has arrived: a join brings nothing of it.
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
            // Whoever has set it aside as well shows nothing of it.
            let same = Voices { set_aside: vec![change.dot], ..voices("b", "c") };
            assert_eq!(b.join(&item, None, &state, &same, reach), Ok(Some(state.clone())));
            // Of what came before nothing is held up.
            let mut earlier = ItemState::new(DataType::Register);
            let crate::Body::Items(items) = &before.body else { unreachable!("a put") };
            earlier.apply(before.dot, before.stamp, &items[0].delta);
            let joined = b.join(&item, None, &earlier, &voices("b", "a"), reach);
            assert_eq!(joined, Ok(Some(earlier)));
        }
        assert!(!NotJoined::SetAside.is_refused());
    }

    /// A region that was away still remembers the deletion; what was written anew does not name it.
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

    /// Found by the simulated world: in the row that was set back the removing stood alone, and was
    /// forgotten, so it looked replaced.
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
        // Of two regions neither is known to be the damaged one: nothing is lost.
        assert_eq!(join(&a, &lost, &whole, &["a"], &["b"]), Ok(Some(whole.clone())));
        assert_eq!(join(&b, &whole, &lost, &["b"], &["a"]), Ok(None));
        // Nothing is settled while there are others to ask; then the majority is right.
        assert_eq!(join(&a, &lost, &whole, &["b"], &["b"]), Err(NotJoined::Disputed));
        assert_eq!(join(&a, &lost, &whole, &["a"], &["b", "c"]), Ok(Some(whole.clone())));
        assert_eq!(join(&b, &whole, &lost, &["b"], &["a", "c"]), Ok(Some(lost.clone())));
        // A region that agrees with nobody takes what others hold and spreads nothing.
        assert_eq!(join(&a, &lost, &whole, &[], &["b"]), Ok(Some(whole.clone())));
        assert_eq!(join(&b, &whole, &lost, &["b"], &[]), Ok(None));
        assert_eq!(join(&a, &whole, &lost, &[], &["b"]), Err(NotJoined::Disputed));
        assert_eq!(join(&b, &lost, &whole, &["b"], &[]), Err(NotJoined::Disputed));
    }

    /// A region that catches up joins before it has applied, whatever the clock was.
    #[test]
    fn ahead_of_what_is_applied_everything_is_joined() {
        let (mut a, b, item) = two_regions();
        let command = Command::new(item.clone(), Operation::Put(JsonText::from(1)));
        let state = a.decide(30 * 86_400_000, command, None).unwrap().state;
        let joined = b.join(&item, None, &state, &voices("b", "c"), Reach::Ahead);
        assert_eq!(joined, Ok(Some(state)));
    }
}
