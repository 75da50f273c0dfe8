//! This crate defines the data types as join-semilattices, with their operations, deltas and JSON values.
//!
//! Regions exchange each update as a [`Delta`]. Applying it to an [`ItemState`] twice, late or in another
//! causal order gives the same state. The table's resolver, not this crate, chooses among concurrent values.

mod counter;
mod delta;
mod flag;
mod gc;
mod item;
mod json;
mod live;
mod operation;
mod register;
mod repair;
mod restoration;
mod set;
mod settled;
mod undo;

pub use counter::{CounterDelta, CounterState, Tally};
pub use delta::{Basis, Delta, DeltaBody};
pub use flag::{FlagDelta, FlagState};
pub use item::{DataType, ItemState, TypeState};
pub use json::{JsonError, JsonFault, JsonText};
pub use live::{Entry, Live, WriteId};
pub use operation::{ItemLimits, Operation, OperationError, SettleAction, Settlement};
pub use register::{RegisterDelta, RegisterState, Write};
pub use repair::{Disputed, Side};
pub use restoration::{Restorable, Restoration};
pub use set::{Element, ElementDelta, Presence, SetDelta, SetState, winning_presence};
pub use settled::{ConflictDecision, ConflictDecisions, DecidedWrite, Outcome, StoredDecision};
pub use undo::{TentativeWrite, UndoLog};
