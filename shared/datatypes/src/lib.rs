//! This crate defines the data types as join-semilattices, with their operations, deltas and JSON values.
//!
//! Regions exchange each update as a [`Delta`]. Applying it to an [`ItemState`] twice, late or in another
//! causal order gives the same state. The table's resolver, not this crate, chooses among concurrent values.
//!
//! Each data type implements [`Crdt`] in a file of `types/`, and keeps its writes in the cells of `cell/`.

#![warn(clippy::wildcard_enum_match_arm)]

// `dispatch!` names the crate as other crates do.
extern crate self as tombolo_datatypes;

#[macro_use]
mod crdt;

mod addition;
mod cell;
mod conflict;
mod data_type;
mod deadline;
mod delta;
mod fields;
mod gc;
mod growth;
mod horizon;
mod item;
mod json;
mod memory;
mod operation;
mod ordered_map;
mod patch;
mod pointer;
mod projection;
mod provisional;
mod repair;
mod selector;
mod sharing;
mod summary;
mod types;
mod undo;
mod value;
mod work;

pub use addition::Addition;
pub use cell::live::{CellEntry, Live, WriteId};
pub use cell::map::{CellDelta, CellDeltas, CellMap, Portion};
pub use cell::path::Path;
pub use cell::repair::{Disputed, Repair, Side};
pub use cell::restoration::Restoration;
pub use cell::settled::{
    ConflictDecision, ConflictDecisions, DecidedWrite, Outcome, StoredDecision,
};
pub use cell::{Cell, CellWrite, Content, Effect, Presence};
pub use conflict::{CellConflict, ConflictReason};
pub use crdt::{Crdt, DataType, DeltaBody, TypeState};
pub use data_type::TableFeature;
pub use deadline::{Deadline, Deadlines, Expiry, StoredDeadline};
pub use delta::{Basis, Delta, DeltaHeader, Renaming};
pub use fields::{Fields, FieldsError};
pub use horizon::Horizon;
pub use item::ItemState;
pub use item::head::ItemHead;
pub use json::{JsonError, JsonFault, JsonText};
pub use operation::{
    ItemLimits, Operation, OperationError, SettleAction, Settlement, WrittenValue,
};
pub use patch::{Patch, PatchError};
pub use pointer::{Pointer, PointerError};
pub use projection::{Projection, ProjectionError};
pub use repair::ItemDiff;
pub use selector::{
    Mismatch, Selector, SelectorError, SelectorFault, SelectorTemplate, Steps, TooCostly,
};
pub use sharing::set_disposer;
pub use summary::Footprint;
pub use types::bounded_counter::{
    BoundedCounterDelta, BoundedCounterState, Bounds, Contribution, CounterId, Demand, Stock,
    Transfer,
};
pub use types::counter::{CounterDelta, CounterState, Tallies, Tally};
pub use types::document::{
    DocumentDelta, DocumentState, FieldKind, FieldWrite, OpenConflicts, Step, VisibleField,
};
pub use types::flag::{FlagDelta, FlagState};
pub use types::redis::{self, KeyEffect, RedisDelta, RedisState, Reset};
pub use types::register::{RegisterDelta, RegisterState, Write};
pub use types::revisions::{
    Attachment, Blob, Checkpoint, DraftAttachment, Leaf, Revise, Revision, RevisionBody,
    RevisionDraft, RevisionError, RevisionId, RevisionWrite, RevisionsDelta, RevisionsState,
};
pub use types::set::{Element, ElementDelta, SetDelta, SetState, VisibleSet};
pub use types::text::{
    EditError, TextDelta, TextEdit, TextOperation, TextState, TextUpdate, TextUpdates, TextWrite,
    UpdateKind,
};
pub use undo::{TentativeWrite, UndoLog};
pub use value::VisibleValue;
pub use work::Work;
