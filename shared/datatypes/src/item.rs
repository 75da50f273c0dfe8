//! An item pairs a causal context with the state of its data type.

use core::fmt;
use core::str::FromStr;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId, VersionVector};

use crate::delta::DeltaHeader;
use crate::{
    Basis, ConflictDecision, CounterState, DecidedWrite, Delta, DeltaBody, Element, FlagState,
    ItemLimits, Operation, OperationError, Outcome, RegisterState, SetState, StoredDecision,
    UndoLog, Write, WriteId,
};

/// The data type of a table's items.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DataType {
    /// Any JSON, replaced whole.
    Register,
    /// An integer that is incremented and decremented.
    Counter,
    /// Scalars that are added and removed.
    Set,
    /// A boolean that is switched.
    Flag,
}

impl DataType {
    /// All data types, in documentation order.
    pub const ALL: [Self; 4] = [Self::Register, Self::Counter, Self::Set, Self::Flag];

    /// Returns the name used in table definitions.
    pub fn name(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::Counter => "counter",
            Self::Set => "set",
            Self::Flag => "flag",
        }
    }

    /// Describes the accepted values, for error messages.
    pub(crate) fn accepted_values(self) -> &'static str {
        match self {
            Self::Register => "any JSON",
            Self::Counter => "an integer",
            Self::Set => "an array of strings, numbers, booleans and nulls",
            Self::Flag => "true or false",
        }
    }
}

impl fmt::Display for DataType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for DataType {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        Self::ALL.into_iter().find(|data_type| data_type.name() == name).ok_or(())
    }
}

/// One region's state of an item. A missing item means "unknown", never "deleted".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemState {
    pub(crate) context: VersionVector,
    pub(crate) value: TypeState,
    pub(crate) undo: Option<Box<UndoLog>>,
}

/// The state of an item's data type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TypeState {
    /// A register's state.
    Register(RegisterState),
    /// A counter's state.
    Counter(CounterState),
    /// A set's state.
    Set(SetState),
    /// A flag's state.
    Flag(FlagState),
}

impl ItemState {
    /// Creates an item that no change has touched.
    pub fn new(data_type: DataType) -> Self {
        let value = match data_type {
            DataType::Register => TypeState::Register(RegisterState::default()),
            DataType::Counter => TypeState::Counter(CounterState::default()),
            DataType::Set => TypeState::Set(SetState::default()),
            DataType::Flag => TypeState::Flag(FlagState::default()),
        };
        Self::from_parts(VersionVector::new(), value)
    }

    /// Rebuilds an item from its stored parts.
    pub fn from_parts(context: VersionVector, value: TypeState) -> Self {
        Self { context, value, undo: None }
    }

    /// Returns the item's version: per replica, the highest sequence that touched it.
    pub fn context(&self) -> &VersionVector {
        &self.context
    }

    /// Returns the type-specific state.
    pub fn value(&self) -> &TypeState {
        &self.value
    }

    /// Returns the data type.
    pub fn data_type(&self) -> DataType {
        match self.value {
            TypeState::Register(_) => DataType::Register,
            TypeState::Counter(_) => DataType::Counter,
            TypeState::Set(_) => DataType::Set,
            TypeState::Flag(_) => DataType::Flag,
        }
    }

    /// Returns the register, or `None` for another data type.
    pub fn register(&self) -> Option<&RegisterState> {
        if let TypeState::Register(register) = &self.value { Some(register) } else { None }
    }

    /// Returns the set, or `None` for another data type.
    pub fn set(&self) -> Option<&SetState> {
        if let TypeState::Set(set) = &self.value { Some(set) } else { None }
    }

    /// Returns the register, so that a resolver can keep its winning write there.
    pub fn register_mut(&mut self) -> Option<&mut RegisterState> {
        match &mut self.value {
            TypeState::Register(register) => Some(register),
            _ => None,
        }
    }

    /// True if the item has concurrent or settled writes that may be conflicts under some resolver.
    pub fn is_contested(&self) -> bool {
        match &self.value {
            TypeState::Register(register) => register.is_contested(),
            TypeState::Counter(_) => false,
            TypeState::Set(set) => set.is_contested(),
            TypeState::Flag(flag) => flag.is_contested(),
        }
    }

    /// Returns the latest write that makes the item exist, and an operation that leaves its value as it is.
    pub fn latest_write(&self) -> Option<(WriteId, Operation)> {
        Some(match &self.value {
            TypeState::Register(register) => {
                let latest = register.live.latest()?;
                (latest.written(), Operation::Put(latest.value.value.clone()?))
            }
            TypeState::Counter(counter) => {
                (counter.live.latest()?.written(), Operation::Increment(0))
            }
            TypeState::Set(set) => {
                let nothing = Operation::Elements { added: Vec::new(), removed: Vec::new() };
                (set.live.latest()?.written(), nothing)
            }
            TypeState::Flag(flag) => {
                let latest = flag.live.latest()?;
                (latest.written(), Operation::Switch(latest.value))
            }
        })
    }

    /// Computes the delta for `operation` by `author`. `basis` is the resolver's view of this item.
    pub fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let body = match &self.value {
            TypeState::Register(_) => {
                DeltaBody::Register(RegisterState::operate(operation, &basis)?)
            }
            TypeState::Counter(counter) => DeltaBody::Counter(counter.operate(author, &operation)?),
            TypeState::Set(set) => DeltaBody::Set(set.operate(&operation, &basis, limits)?),
            TypeState::Flag(flag) => return flag.operate(&operation, basis),
        };
        Ok(Delta::new(basis.ctx, body))
    }

    /// Applies the delta of change `dot`. Returns true if it was new.
    ///
    /// A dot already in the context is ignored. So is a delta of another data type, which the caller must
    /// rule out: a table's type never changes.
    pub fn apply(&mut self, dot: Dot, stamp: HybridTimestamp, delta: &Delta) -> bool {
        if self.context.contains(&dot) {
            return false;
        }
        let incoming = DeltaHeader { dot, stamp, ctx: &delta.ctx };
        match (&mut self.value, &delta.body) {
            (TypeState::Register(state), DeltaBody::Register(body)) => state.apply(&incoming, body),
            (TypeState::Counter(state), DeltaBody::Counter(body)) => state.apply(&incoming, body),
            (TypeState::Set(state), DeltaBody::Set(body)) => state.apply(&incoming, body),
            (TypeState::Flag(state), DeltaBody::Flag(body)) => state.apply(&incoming, body),
            _ => return false,
        }
        if let Some(decisions) = &delta.decisions {
            for (write, outcome) in &decisions.outcomes {
                let settled = ConflictDecision { by: WriteId { stamp, dot }, outcome: *outcome };
                self.settle(decisions.element.as_ref(), write, settled);
            }
        }
        self.context.learn(dot);
        true
    }

    /// Returns the decisions about live writes, by element and then earliest first.
    pub fn decisions(&self) -> Vec<DecidedWrite<'_>> {
        match &self.value {
            TypeState::Register(register) => {
                let bytes = |write: &Write| write.value.as_ref().map_or(0, |v| v.as_str().len());
                register.live.decisions(None, bytes).collect()
            }
            TypeState::Counter(_) => Vec::new(),
            TypeState::Set(set) => {
                let elements = set.elements.iter();
                elements.flat_map(|(element, live)| live.decisions(Some(element), |_| 0)).collect()
            }
            TypeState::Flag(flag) => flag.live.decisions(None, |_| 0).collect(),
        }
    }

    /// Loads the output of [`Self::decisions`] into a state with the same writes and no decisions. Returns
    /// false if a decision is out of order or its write is missing.
    pub fn load_decisions(&mut self, decisions: impl IntoIterator<Item = StoredDecision>) -> bool {
        let mut decisions = decisions.into_iter().peekable();
        match &mut self.value {
            TypeState::Register(register) => register.live.load_decisions(None, &mut decisions),
            TypeState::Counter(_) => {}
            TypeState::Set(set) => {
                for (element, live) in &mut set.elements {
                    live.load_decisions(Some(element), &mut decisions);
                }
            }
            TypeState::Flag(flag) => flag.live.load_decisions(None, &mut decisions),
        }
        decisions.next().is_none()
    }

    /// Records a decision about `dot`, unless a later one is known. Returns true if that write exists.
    pub fn settle(
        &mut self,
        element: Option<&Element>,
        dot: &Dot,
        settled: ConflictDecision,
    ) -> bool {
        match (&mut self.value, element) {
            (TypeState::Register(register), None) => register.live.settle(dot, settled),
            (TypeState::Flag(flag), None) => flag.live.settle(dot, settled),
            (TypeState::Set(set), Some(element)) => {
                set.elements.get_mut(element).is_some_and(|live| live.settle(dot, settled))
            }
            _ => false,
        }
    }

    /// Returns the outcome of the write `dot` in the item or a set element, or `None` if it does not exist.
    pub fn outcome(&self, element: Option<&Element>, dot: &Dot) -> Option<Outcome> {
        match (&self.value, element) {
            (TypeState::Register(register), None) => register.live.outcome(dot),
            (TypeState::Flag(flag), None) => flag.live.outcome(dot),
            (TypeState::Set(set), Some(element)) => set.elements.get(element)?.outcome(dot),
            _ => None,
        }
    }

    /// Joins another region's whole state of this item.
    pub fn join(&mut self, other: &Self) {
        match (&mut self.value, &other.value) {
            (TypeState::Register(state), TypeState::Register(theirs)) => {
                state.join(&self.context, theirs, &other.context);
            }
            (TypeState::Counter(state), TypeState::Counter(theirs)) => {
                state.join(&self.context, theirs, &other.context);
            }
            (TypeState::Set(state), TypeState::Set(theirs)) => {
                state.join(&self.context, theirs, &other.context);
            }
            (TypeState::Flag(state), TypeState::Flag(theirs)) => {
                state.join(&self.context, theirs, &other.context);
            }
            _ => return,
        }
        self.context.join(&other.context);
    }
}
