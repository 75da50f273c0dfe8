//! Idempotency records store responses, so that a repeated request is answered without being executed again.
//!
//! A record is part of its request's change. It is journaled, shipped and replayed with that change.

mod identity;
mod ledger;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::{JsonText, RegisterState};
use tombolo_resolvers::{Shown, ShownValue, Siblings, Written};

pub use self::identity::RequestIdentity;
pub use self::ledger::{Known, Ledger, LedgerLimits};
use crate::{ConflictRecord, ItemKey, TableDefinition};

/// A hash of a request's method, canonical path and idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestName(pub [u8; 16]);

/// A hash of a request's body and conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RequestHash(pub [u8; 16]);

/// A request with an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedRequest {
    /// The hashed key.
    pub name: RequestName,
    /// The hash of its content.
    pub hash: RequestHash,
}

/// An idempotent request and its response, stored in the request's change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotencyRecord {
    /// The request.
    pub request: NamedRequest,
    /// The response.
    pub answer: GivenAnswer,
}

/// The data needed to repeat a response.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct GivenAnswer {
    /// True if the item had a visible value before, or the table existed.
    pub existed: bool,
    /// The item's version after the request. It is empty for a request on a table.
    pub context: VersionVector,
    /// The rest of the response.
    pub told: Told,
}

/// The state that a response reported after its request was executed.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum Told {
    /// No content: the request succeeded, or the table is gone.
    #[default]
    Nothing,
    /// The item's visible value.
    Shown(JsonText),
    /// The nearest valid value of a counter that merging has pushed out of range.
    Clamped(i64),
    /// The item had open conflicts.
    Contested {
        /// The number of open conflicts, at least 1.
        conflicts: u64,
        /// The visible value, if the response included it.
        shown: Option<JsonText>,
    },
    /// The sibling values.
    Siblings(Box<RegisterState>),
    /// The conflict that was settled.
    Settled(Box<GivenRecord>),
    /// The table.
    Table(Arc<TableDefinition>),
}

impl Told {
    /// Returns true if the response includes the item's value.
    pub fn has_value(&self) -> bool {
        match self {
            Self::Shown(_) | Self::Clamped(_) | Self::Siblings(_) => true,
            Self::Contested { shown, .. } => shown.is_some(),
            Self::Nothing | Self::Settled(_) | Self::Table(_) => false,
        }
    }
}

/// A conflict record as returned to the client that settled it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GivenRecord {
    /// The item.
    pub item: ItemKey,
    /// The record.
    pub record: ConflictRecord,
}

/// An idempotency record with the dot and stamp of its change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptRecord {
    /// The record.
    pub record: IdempotencyRecord,
    /// The change that executed the request.
    pub dot: Dot,
    /// The stamp of that change.
    pub stamp: HybridTimestamp,
}

impl KeptRecord {
    /// Returns the item's value as the response reported it.
    pub fn shown(&self) -> Shown<'_> {
        let written = Written { dot: self.dot, stamp: self.stamp };
        match &self.record.answer.told {
            Told::Shown(text) | Told::Contested { shown: Some(text), .. } => {
                Shown::Value(ShownValue::Json(text), written)
            }
            Told::Clamped(nearest) => Shown::Value(ShownValue::Clamped(*nearest), written),
            Told::Siblings(register) => Shown::Siblings(Siblings::of(register)),
            _ => Shown::Nothing,
        }
    }
}
