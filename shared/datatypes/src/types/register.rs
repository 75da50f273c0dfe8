//! A register holds any JSON value, which a write replaces whole.
//!
//! Its state holds every live write, including deletions. The resolver picks the winner, and the others are
//! open conflicts, so no concurrent write is dropped. If the resolver's choice is permanent, a lower-ranked
//! write may replace the winner. The winner is then kept beside the live writes.

use tombolo_causality::{Dot, ReplicaId};

use crate::{
    Basis, CellDeltas, CellEntry, CellMap, Content, Crdt, DataType, Delta, DeltaHeader, Disputed,
    Effect, ItemLimits, ItemState, JsonText, Live, Operation, OperationError, Patch, PatchError,
    Path, Presence, Renaming, Repair, Tally, VisibleValue, WriteId, memory,
};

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
    pub kept: Option<Box<CellEntry<Write>>>,
}

/// One change's write, or `None` if the change only removes the writes in its `ctx`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterDelta(pub Option<Write>);

impl From<Option<JsonText>> for Write {
    fn from(value: Option<JsonText>) -> Self {
        Self { value, generation: None }
    }
}

impl CellEntry<Write> {
    /// Returns the write's generation, if the resolver uses them. A deletion opens its own.
    pub fn generation(&self) -> Option<WriteId> {
        match self.value.value {
            Some(_) => self.value.generation.as_deref().copied(),
            None => Some(self.written()),
        }
    }
}

impl RegisterState {
    /// Returns the live writes in effect, earliest first, then the kept one.
    pub fn writes(&self) -> impl Iterator<Item = &CellEntry<Write>> {
        self.live.iter().chain(self.kept.as_deref())
    }

    /// Keeps `winner`, unless it is live and in effect.
    pub fn keep(&mut self, winner: Option<CellEntry<Write>>) {
        let kept = winner.filter(|write| !self.live.holds(&write.dot));
        // Drop the decision: only some regions record one for a replaced write.
        self.kept = kept.map(|write| Box::new(CellEntry { settled: None, ..write }));
    }
}

impl ItemState {
    /// Returns the register, for the resolvers that rank its writes. Other data types give `None`.
    pub fn register(&self) -> Option<&RegisterState> {
        self.value.of()
    }

    /// True if the item takes the latest deadline of concurrent writes. A register takes that of its winner.
    pub fn merges_deadlines(&self) -> bool {
        self.register().is_none()
    }

    /// Returns the register, so that a resolver can keep its winning write there.
    pub fn register_mut(&mut self) -> Option<&mut RegisterState> {
        self.value.of_mut()
    }
}

impl Content for Write {
    const CAN_LOSE: bool = true;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, _: Option<&'a Path>) -> Effect<'a> {
        self.value.as_ref().map_or(Effect::Removal, |text| Effect::Value(VisibleValue::Json(text)))
    }

    fn side(&self) -> Presence {
        if self.value.is_some() { Presence::Added } else { Presence::Removed }
    }

    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        Some(self.value.clone().map_or(Operation::Delete, Operation::Put))
    }

    fn heap_bytes(&self) -> usize {
        let generation = memory::allocated(self.generation.as_deref().map_or(0, size_of_val));
        self.value.as_ref().map_or(0, JsonText::memory_bytes) + generation
    }

    fn json_bytes(&self) -> usize {
        self.value.as_ref().map_or(0, |value| value.as_str().len())
    }

    /// Some resolver tells any two writes apart.
    fn agrees_with(&self, _: &Self) -> bool {
        false
    }

    fn is_restored_as(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl Crdt for RegisterState {
    type Delta = RegisterDelta;
    type Root = Write;
    type Leaf = ();

    const NAME: &'static str = "register";
    const PROTOCOL_MIN: u8 = 1;
    const VALUES: &'static str = "any JSON";
    const OPERATIONS: &'static [&'static str] = &[];
    const RECORDS_EVERY_EDIT: bool = true;

    fn cells(&self) -> (&Live<Write>, Option<&CellMap<()>>) {
        (&self.live, None)
    }

    /// A reader shares the stored text.
    fn built_json_bytes(&self, _: usize, _: &ItemState) -> usize {
        0
    }

    fn cells_mut(&mut self) -> (&mut Live<Write>, Option<&mut CellMap<()>>) {
        (&mut self.live, None)
    }

    fn delta_writes(delta: &RegisterDelta) -> (Option<&Write>, Option<&CellDeltas<()>>) {
        (delta.0.as_ref(), None)
    }

    fn leaves_mut(_: &mut RegisterDelta) -> Option<&mut CellDeltas<()>> {
        None
    }

    fn empty_delta() -> Option<RegisterDelta> {
        Some(RegisterDelta(None))
    }

    fn parse_patch(_: &Patch<'_>) -> Result<Operation, PatchError> {
        Err(PatchError::Unsupported { data_type: DataType::Register })
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    fn operate(
        &self,
        _: ReplicaId,
        operation: Operation,
        basis: Basis,
        _: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let value = match operation {
            Operation::Put(value) => Some(value),
            Operation::Delete if basis.is_visible => None,
            Operation::Delete => return Err(OperationError::NoSuchItem),
            _ => return Err(operation.unsupported_by(DataType::Register)),
        };
        // A deletion opens a generation of its own.
        let generation = basis.generation.filter(|_| value.is_some()).map(Box::new);
        Ok(Delta::new(basis.ctx, RegisterDelta(Some(Write { value, generation })).into()))
    }

    fn operation(delta: &RegisterDelta, _: Option<i64>, _: bool) -> Option<Operation> {
        delta.0.as_ref()?.operation(None)
    }

    fn neutral_operation(&self) -> Option<Operation> {
        self.live.latest()?.value.value.clone().map(Operation::Put)
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &RegisterDelta) {
        self.live.write(header, delta.0.clone());
    }

    /// The latest write wins, whatever its side.
    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        let latest = self.live.latest()?;
        Some((VisibleValue::Json(latest.value.value.as_ref()?), latest.written()))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        for write in self.writes() {
            let Some(value) = &write.value.value else { continue };
            write.written().digest(part);
            part(value.as_str().as_bytes());
        }
    }

    fn kept(&self) -> Option<&CellEntry<Write>> {
        self.kept.as_deref()
    }

    fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        // A write may be live on one side and kept on the other.
        let kept = [self.kept.as_deref_mut(), other.kept.as_deref_mut()];
        rules.cell(&mut self.live, &mut other.live, kept)
    }

    fn drop_removed(
        &mut self,
        _: Option<&Self>,
        stays: &dyn Fn(&Dot) -> bool,
        _: &dyn Fn(&ReplicaId) -> bool,
    ) {
        self.kept.take_if(|entry| !stays(&entry.dot));
    }

    fn references_only(delta: &RegisterDelta, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        let generation = delta.0.as_ref().and_then(|write| write.generation.as_ref());
        generation.is_none_or(|generation| has_seen(&generation.dot))
    }

    fn rename(delta: &mut RegisterDelta, _: ReplicaId, to: &dyn Renaming) -> Result<(), Tally> {
        if let Some(generation) = delta.0.as_mut().and_then(|write| write.generation.as_mut()) {
            generation.dot = to.dot(generation.dot);
        }
        Ok(())
    }
}
