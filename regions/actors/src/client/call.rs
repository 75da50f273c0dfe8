//! A call is one request of a client, on its way through a table's strategy and read level.
//!
//! Futures that wait for other regions are boxed, so that a local call does not carry their state.

use tombolo_causality::RegionId;
use tombolo_protocol::ItemRequest;
use tombolo_replication::request::Guarantees;

use super::forwarding::PeerReply;
use super::{ClientContext, HttpForm};
use crate::error::{RequestError, RouteError};
use crate::leader::WriteAnswer;
use crate::region::{Region, WaitPermit};

pub(super) struct Call<'a> {
    pub(super) region: &'a Region,
    pub(super) client: &'a mut ClientContext,
    pub(super) guarantees: Guarantees,
    /// Builds the typed form in which the call is forwarded, if it has one.
    pub(super) typed: Option<&'a dyn Fn() -> ItemRequest>,
    pub(super) http: Option<&'a dyn HttpForm>,
}

/// A local result, or the reply of another region.
pub(super) enum Served<T> {
    Here(T),
    Elsewhere(PeerReply),
}

/// A write that has met its guarantees.
pub(super) struct ConfirmedWrite {
    pub(super) answer: WriteAnswer,
    /// The regions that hold the write, if others than this one may.
    pub(super) holders: Option<Vec<RegionId>>,
}

impl Call<'_> {
    pub(super) fn members(&self) -> usize {
        self.region.members().members().len()
    }

    pub(super) fn wait_permit(&self) -> Result<WaitPermit, RequestError> {
        Ok(self.region.wait_permit().ok_or(RouteError::Overloaded)?)
    }
}
