//! A set holds scalars that regions add and remove concurrently.
//!
//! Each element keeps its live adds and removals, and the resolver picks the winning side. A delta lists
//! replaced dots per element, because one change touches many elements under one dot. The set exists while
//! any change that wrote it is live: an empty set exists, a deleted one does not.
//!
//! To a client 5 and 5.0 are one element, but the state keeps each spelling.
//!
//! These are the add-wins and remove-wins sets of "A comprehensive study of Convergent and Commutative
//! Replicated Data Types" (Shapiro et al., 2011), section 3.3.5, with dots as the unique tags.

mod element;
mod operate;
mod spelling;

use tombolo_causality::ReplicaId;

pub use self::element::Element;
pub(super) use self::operate::scalars;
pub use self::spelling::VisibleSet;
use crate::{
    Basis, CellDelta, CellDeltas, CellMap, Content, Crdt, DataType, Delta, DeltaHeader, Effect,
    Footprint, ItemLimits, Live, Operation, OperationError, Patch, PatchError, Path, Presence,
    VisibleValue, WriteId,
};

/// A set's live adds and removals, and the changes that keep it alive.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SetState {
    /// The live writes of each element. The box keeps the items of every other type small.
    pub elements: Box<CellMap<Presence>>,
    /// The set exists while any of these changes is live.
    pub live: Live<()>,
}

/// One change's effect on one element.
pub type ElementDelta = CellDelta<Presence>;

/// One change's effect on a set.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SetDelta {
    /// The effect on each touched element.
    pub touched: CellDeltas<Presence>,
    /// True if this change keeps the set alive.
    pub exists: bool,
}

impl DataType {
    /// True if its items are sets.
    pub fn is_set(self) -> bool {
        self == Self::Set
    }
}

impl SetState {
    /// Returns the elements that are present under `wins` if the set exists, in order and in every spelling. A
    /// deleted set can have some if a settlement was undone concurrently.
    fn added(&self, wins: Presence) -> impl Iterator<Item = &Element> {
        let added = self.elements.present().filter(move |(_, live)| live.is_present(wins));
        added.map(|(element, _)| element)
    }
}

/// A write adds or removes its element, present or not.
impl Content for Presence {
    const CAN_LOSE: bool = true;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, element: Option<&'a Path>) -> Effect<'a> {
        let added = element.filter(|_| *self == Self::Added);
        added.map_or(Effect::Removal, |element| Effect::Value(VisibleValue::Json(element.text())))
    }

    fn side(&self) -> Presence {
        *self
    }

    fn operation(&self, element: Option<&Path>) -> Option<Operation> {
        let element = vec![element?.clone()];
        Some(match self {
            Self::Added => Operation::Elements { added: element, removed: Vec::new() },
            Self::Removed => Operation::Elements { added: Vec::new(), removed: element },
        })
    }
}

impl Crdt for SetState {
    type Delta = SetDelta;
    type Root = ();
    type Leaf = Presence;

    const NAME: &'static str = "set";
    const PROTOCOL_MIN: u8 = 1;
    const VALUES: &'static str = "an array of strings, numbers, booleans and nulls";
    const OPERATIONS: &'static [&'static str] = &["add", "remove"];

    fn cells(&self) -> (&Live<()>, Option<&CellMap<Presence>>) {
        (&self.live, Some(&self.elements))
    }

    fn cells_mut(&mut self) -> (&mut Live<()>, Option<&mut CellMap<Presence>>) {
        (&mut self.live, Some(&mut self.elements))
    }

    fn delta_writes(delta: &SetDelta) -> (Option<&()>, Option<&CellDeltas<Presence>>) {
        (None, Some(&delta.touched))
    }

    fn leaves_mut(delta: &mut SetDelta) -> Option<&mut CellDeltas<Presence>> {
        Some(&mut delta.touched)
    }

    fn empty_delta() -> Option<SetDelta> {
        Some(SetDelta::default())
    }

    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
        operate::parse_patch(patch)
    }

    fn operate(
        &self,
        _: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let delta = self.delta_of(&operation, &basis, limits)?;
        self.check_size(&delta, basis.wins, limits)?;
        Ok(Delta::new(basis.ctx, delta.into()))
    }

    fn operation(delta: &SetDelta, _: Option<i64>, settles: bool) -> Option<Operation> {
        if !delta.exists {
            return (!settles).then_some(Operation::Delete);
        }
        let with = |presence| {
            let touched = delta.touched.iter().filter(|(_, touch)| touch.content == Some(presence));
            touched.map(|(element, _)| element.clone()).collect()
        };
        Some(Operation::Elements { added: with(Presence::Added), removed: with(Presence::Removed) })
    }

    fn neutral_operation(&self) -> Option<Operation> {
        let nothing = Operation::Elements { added: Vec::new(), removed: Vec::new() };
        (!self.live.is_empty()).then_some(nothing)
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &SetDelta) {
        self.elements.apply(header, &delta.touched);
        self.live.write(header, delta.exists.then_some(()));
    }

    fn value(&self, wins: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        let latest = self.live.latest()?.written();
        Some((VisibleValue::Set(VisibleSet { state: self, wins }), latest))
    }

    fn footprint(&self) -> Footprint {
        Footprint::of_cells(self).with_box(&*self.elements)
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        self.live.iter().for_each(|entry| entry.written().digest(part));
        for (element, live) in self.elements.present() {
            if live.is_present(Presence::Added) {
                part(element.text().as_str().as_bytes());
                let adds = live.iter().filter(|entry| entry.value == Presence::Added);
                adds.for_each(|entry| entry.written().digest(part));
            }
        }
    }
}
