//! Each step of a request needs the region, the client's state, the guarantees, and a way to forward the request.
//!
//! A call holds them for one method of the client, such as `get`. Futures that wait for other regions are boxed, so
//! that a local call does not carry their state.

use std::sync::Arc;

use tombolo_actors::{RequestError, SubmitError, WriteAnswer};
use tombolo_causality::RegionId;
use tombolo_memory::PoolPermit;
use tombolo_protocol::ItemRequest;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::request::Guarantees;
use tombolo_replication::{TableDefinition, TableId};

use super::decider::WriteAttempt;
use super::forwarding::PeerReply;
use super::{ClientContext, HttpForm};
use crate::region::Region;

pub(super) struct ClientCall<'a> {
    pub(super) region: &'a Region,
    pub(super) context: &'a mut ClientContext,
    pub(super) guarantees: Guarantees,
    /// Builds the typed form in which the call is forwarded, if it has one.
    pub(super) typed: Option<&'a dyn Fn() -> ItemRequest>,
    pub(super) http: Option<&'a dyn HttpForm>,
    /// Set for a keyed write that comes from its client.
    pub(super) attempt: Option<&'a WriteAttempt<'a>>,
}

/// A local result, or the reply of another region.
pub(super) enum Served<T> {
    Here(T),
    Elsewhere(PeerReply),
}

/// The end of one attempt to serve a call by its tables' strategy.
pub(super) enum Routing<T> {
    Here(T),
    Elsewhere(PeerReply),
    /// Nothing was done, because a table has changed since it was looked up.
    Rerouted,
}

impl<T> Routing<T> {
    pub(super) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Routing<U> {
        match self {
            Self::Here(result) => Routing::Here(convert(result)),
            Self::Elsewhere(reply) => Routing::Elsewhere(reply),
            Self::Rerouted => Routing::Rerouted,
        }
    }
}

/// A write that has met its guarantees.
pub(super) struct ConfirmedWrite {
    pub(super) answer: WriteAnswer,
    /// The regions that hold the write, if it has waited for them.
    pub(super) holders: Option<Vec<RegionId>>,
}

impl ClientCall<'_> {
    pub(super) fn table(&self, id: TableId) -> Result<Arc<TableDefinition>, SubmitError> {
        let table = self.region.data().view().catalog().by_id(&id).cloned();
        table.ok_or(SubmitError::Refused(WriteRefusal::NoSuchTable))
    }

    pub(super) fn members(&self) -> usize {
        self.region.cluster().members().members().len()
    }

    pub(super) fn wait_permit(&self) -> Result<PoolPermit, RequestError> {
        Ok(self.region.peers().wait_permit(self.context.user())?)
    }
}
