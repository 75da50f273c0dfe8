//! The leader answers a client once its write is durable.

use std::sync::Arc;

use tombolo_causality::{Dot, Session};
use tombolo_replication::ItemKey;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::{DecidedItem, PerItem};
use tombolo_replication::request::Failure;

use crate::status::metrics::WriteTimes;

/// The result of a write, new or repeated.
#[derive(Clone, Debug)]
pub struct WriteAnswer {
    /// The write.
    pub dot: Dot,
    /// Its items.
    pub items: AnsweredItems,
    /// The times of the write's stages, or `None` for a repeated request.
    pub times: Option<WriteTimes>,
}

/// The items of an answer.
#[derive(Clone, Debug)]
pub enum AnsweredItems {
    /// This region has just written the items.
    Decided(PerItem<DecidedItem>),
    /// The request on these items was executed before, and this is its record.
    Repeated(Vec<ItemKey>, Arc<LedgerRecord>),
}

impl WriteAnswer {
    /// Builds the answer to a repeated request that settled a conflict. Returns `None` for other requests.
    pub(crate) fn recalled(record: Arc<LedgerRecord>) -> Option<Self> {
        let item = record.record.response.body.settled()?.item.clone();
        Some(Self::repeated(vec![item], record))
    }

    /// Builds the answer to a repeated request.
    pub(super) fn repeated(items: Vec<ItemKey>, record: Arc<LedgerRecord>) -> Self {
        Self { dot: record.dot, items: AnsweredItems::Repeated(items, record), times: None }
    }

    /// Returns the items and the record of a request that was executed before.
    pub fn repetition(&self) -> Option<(&[ItemKey], &LedgerRecord)> {
        match &self.items {
            AnsweredItems::Decided(_) => None,
            AnsweredItems::Repeated(items, record) => Some((items, record)),
        }
    }

    /// Adds the write and the versions of its items to `session`.
    pub fn record_in(&self, session: &mut Session) {
        session.record_write(self.dot);
        self.items.record_in(session);
    }
}

impl AnsweredItems {
    /// Returns the refusal of each item that a batch has refused.
    pub fn refusals(&self) -> Vec<Option<Failure>> {
        match self {
            Self::Decided(items) => items.iter().map(|it| it.effect.refusal().cloned()).collect(),
            Self::Repeated(_, record) => {
                record.responses().iter().map(|it| it.body.refusal().cloned()).collect()
            }
        }
    }

    /// Adds the versions of the items to `session`.
    pub fn record_in(&self, session: &mut Session) {
        match self {
            Self::Decided(items) => {
                for item in items {
                    session.record_read(item.state.context());
                }
            }
            Self::Repeated(_, record) => {
                record.responses().iter().for_each(|it| session.record_read(&it.context));
            }
        }
    }
}
