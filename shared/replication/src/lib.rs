//! This crate holds the sans-IO state machines of one region.
//!
//! ```text
//!  client ─ WriteCommand ▶ leader ─ Change ─▶ (journal) ─▶ shipper ─ batch ─▶ … another region …
//!                            ▲                                                      │
//!                            └────────── Apply ◀── intake ◀──────── batch ──────────┘
//! ```
//!
//! Each state machine takes the time and an input, and returns outputs. It never blocks, reads a clock or
//! does I/O, so the same code runs in production, simulation and tests. Each output names its destination,
//! and the driver only delivers it.

pub mod access;
pub mod acknowledgements;
mod alias;
pub mod anomaly;
mod catalog;
mod chain;
mod change;
pub mod circuit_breaker;
pub mod clock_skew;
pub mod collection;
mod conflicts;
mod consistency;
mod digest;
pub mod escrow;
pub mod eviction;
mod exceptions;
pub mod feed;
#[cfg(test)]
mod fixtures;
pub mod fork;
mod function;
mod gate;
pub mod heartbeat;
mod history;
pub mod idempotency;
pub mod incarnation;
pub mod index;
pub mod intake;
mod key;
pub mod lag;
pub mod leader;
mod losses;
mod membership;
pub mod quota;
pub mod read_level;
pub mod read_router;
pub mod reconciler;
mod reign;
pub mod request;
pub mod restore_point;
pub mod retention;
pub mod scheduler;
mod schema;
pub mod shipper;
pub mod space;
mod starts;
pub mod state_transfer;
mod strategy;
mod table;
pub mod tentative;
pub mod text_compaction;
mod timeline;
pub mod timeouts;

pub use catalog::{Catalog, ClaimTerm};
pub use chain::{HashStep, RunningHash, StreamPosition, Streams};
pub use change::{Body, Change, ItemDelta, SealedChange, SpanContext};
pub use collection::{AgreedHorizon, ExpiryTimes};
pub use conflicts::{ConflictId, ConflictIdError, ConflictRecord, RecordedWrite, conflicts};
pub use consistency::{Consistency, UnknownConsistency};
pub use digest::{Digest, Digester};
pub use exceptions::{Exceptions, QuarantineReason};
pub use function::{Function, FunctionName, FunctionNameError};
pub use gate::Gate;
pub use history::{HistoryWrite, WriteEffect, history};
pub use idempotency::IdempotencyRecord;
pub use key::{ItemKey, Key, KeyError, TableId, TableName, TableNameError};
pub use losses::{
    CaughtUp, Loss, LossCause, LossContext, LossEvidence, LossRecord, LossRecords, LossStep,
    LossTracker, OwnWrites, StartFindings, StartRole, Suspicion,
};
pub use membership::{
    Admission, InvalidMembership, LinkChanges, Member, MemberAddress, MemberAddressError,
    MemberCommand, MemberPlan, Membership, RemovalConvergence, Removed, RemovedIncarnation,
};
pub use reign::{
    Cut, Holder, HomeDeclaration, Opening, Reconfiguration, Redundancy, Reign, ReignEnd,
    TableGroupRefusal, TableGroupRule, Takeover, successors,
};
pub use schema::{EvictionPolicy, INDEXES_MAX, IndexDefinition, Schema, SchemaError};
pub use starts::{StartRecord, StartRecords};
pub use strategy::{
    AckPolicy, Acks, LeaderFollower, Preset, Quorum, SemiSync, Strategy, TableGroupName, majority,
};
pub use table::{TableDefinition, TableShape};
pub use timeline::{Timeline, TimelineMark};
