//! This crate defines the data types as join-semilattices, with their operations, deltas and JSON values.
//!
//! Regions exchange each update as a [`Delta`]. Applying it to an [`ItemState`] twice, late or in another
//! causal order gives the same state. The table's resolver, not this crate, chooses among concurrent values.

mod counter;
mod delta;
mod flag;
mod foreign;
mod forgetting;
mod item;
mod json;
mod live;
mod operation;
mod register;
mod restoration;
mod set;
mod settled;

pub use counter::{CounterDelta, CounterState, Tally};
pub use delta::{Basis, Delta, DeltaBody};
pub use flag::{FlagDelta, FlagState};
pub use foreign::{Disputed, Side};
pub use item::{DataType, ItemState, TypeState};
pub use json::{JsonError, JsonFault, JsonText};
pub use live::{Entry, Live, Written};
pub use operation::{ItemLimits, Operation, OperationError, Settlement, Verdict};
pub use register::{RegisterDelta, RegisterState, Write};
pub use restoration::{Restorable, Restoration};
pub use set::{Element, Presence, SetDelta, SetState, Touch, standing};
pub use settled::{Mark, Noted, Outcome, Settled, Settling};
