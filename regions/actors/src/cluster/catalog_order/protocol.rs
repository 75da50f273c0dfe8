//! A call waits here until the gate allows it. The catalog records a protocol once all members and witnesses
//! read it.
//!
//! Every region that has heard all of them with that protocol proposes the record. It then holds while one of
//! them is down, and after restarts.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::RegionId;
use tombolo_protocol::Protocols;
use tombolo_replication::Gate;
use tombolo_replication::leader::CatalogCommand;

use super::{CatalogOrder, WaitError};
use crate::error::TableError;

const NEWEST: u8 = Protocols::SUPPORTED.max;

/// The pause before the record is proposed again.
const RETRY: Duration = Duration::from_millis(250);

impl CatalogOrder {
    pub(super) fn gate(&self) -> Gate {
        self.agreement.gate(&self.membership)
    }

    /// Succeeds once every member reads what needs `protocol_min`. Otherwise names the regions to upgrade.
    pub(crate) async fn require(&self, protocol_min: u8) -> Result<(), TableError> {
        if self.await_gate(protocol_min, self.wait).await {
            return Ok(());
        }
        self.sequencer()?;
        let mut regions = self.lacking(protocol_min);
        regions.sort_unstable();
        Err(if regions.is_empty() {
            TableError::Unsettled { regions: self.agreement.status().silent.clone() }
        } else {
            TableError::UpgradeNeeded { regions }
        })
    }

    /// Returns true if the gate allows `protocol_min` within `wait`. Does not wait if it cannot open.
    pub(super) async fn await_gate(&self, protocol_min: u8, wait: Duration) -> bool {
        let is_allowed = || self.gate().allows(protocol_min);
        let may_open = || self.lacking(protocol_min).is_empty() && self.sequencer().is_ok();
        self.until_none(|| (!is_allowed() && may_open()).then_some(()), wait).await.ok();
        is_allowed()
    }

    /// Waits a moment for a record that is due, or that a new cluster expects. A call then follows the newest
    /// rules.
    pub(super) async fn await_first_record(&self) {
        let is_new = !self.membership.has_agreed() && self.views.load().catalog().is_empty();
        if is_new || self.all_read_newest() {
            self.await_gate(NEWEST, self.wait / 2).await;
        }
    }

    /// Proposes the record when it is due, and returns once the catalog has it.
    pub(crate) async fn record_protocol(self) {
        let is_due = || self.agreement.status().stream.is_some() && self.all_read_newest();
        loop {
            let waits = || (!self.is_recorded() && !is_due()).then_some(());
            match self.until_none(waits, RETRY).await {
                Err(WaitError::TimedOut(())) => continue,
                Ok(()) if !self.is_recorded() => {}
                Ok(()) | Err(WaitError::Stopping) => return,
            }
            let mut readers = self.speaking(|protocol| protocol >= Some(NEWEST));
            readers.push(self.own.region);
            let command = CatalogCommand::Upgrade { protocol: NEWEST, readers };
            if let Err(error) = self.agree(command).await {
                tracing::debug!(?error, "cannot record the cluster's protocol version; retrying");
            }
            sleep(RETRY).await;
        }
    }

    /// Returns the members and witnesses that are known to run an earlier release.
    pub(crate) fn outdated(&self) -> Vec<RegionId> {
        self.lacking(NEWEST)
    }

    /// Returns the members and witnesses that are known not to read `protocol_min`.
    pub(super) fn lacking(&self, protocol_min: u8) -> Vec<RegionId> {
        self.speaking(|protocol| protocol.is_some_and(|protocol| protocol < protocol_min))
    }

    fn all_read_newest(&self) -> bool {
        self.speaking(|protocol| protocol < Some(NEWEST)).is_empty()
    }

    fn is_recorded(&self) -> bool {
        self.gate().allows(NEWEST)
    }

    /// Returns the peers and witnesses whose protocol passes `test`. It is `None` before a handshake.
    fn speaking(&self, test: impl Fn(Option<u8>) -> bool) -> Vec<RegionId> {
        let protocol_of = |peer| self.links.get(&peer)?.health().protocol;
        let peers =
            self.membership.peers().into_iter().map(|it| (it.region, protocol_of(it.region)));
        let all = peers.chain(self.agreement.transport.witness_protocols());
        all.filter(|(_, protocol)| test(*protocol)).map(|(region, _)| region).collect()
    }
}
