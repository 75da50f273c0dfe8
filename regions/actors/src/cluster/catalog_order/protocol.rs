//! A call waits here until the gate allows it. The catalog records a protocol once all members and witnesses
//! read it.
//!
//! Every region that has heard all of them proposes the newest protocol that they share. Members of protocol 7
//! with a witness of protocol 6 thus record 6, and 7 after the witness's upgrade. A record holds while one of
//! them is down, and after restarts.
//!
//! The oldest protocol is recorded too, although this release's gate allows it anyway. Earlier releases wait for that record.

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
    /// Succeeds once every member reads what needs `protocol_min`. Otherwise names the regions to upgrade.
    pub async fn require(&self, protocol_min: u8) -> Result<(), TableError> {
        self.await_protocol(protocol_min).await;
        if self.membership.gate().allows(protocol_min) {
            return Ok(());
        }
        self.check_membership()?;
        let mut regions = self.lacking(protocol_min);
        regions.sort_unstable();
        Err(if regions.is_empty() {
            TableError::Unsettled { regions: self.agreement.status().silent.clone() }
        } else {
            TableError::UpgradeNeeded { regions }
        })
    }

    /// Waits up to `replication.definition_timeout_ms` until the gate allows `protocol_min`. Returns at once if a
    /// member is known to lack that protocol.
    pub async fn await_protocol(&self, protocol_min: u8) {
        let is_allowed = || self.membership.gate().allows(protocol_min);
        let may_open = || self.lacking(protocol_min).is_empty() && self.check_membership().is_ok();
        self.until_none(|| (!is_allowed() && may_open()).then_some(()), self.wait).await.ok();
    }

    /// Waits a moment for a record that is due, or that a new cluster expects. A call then follows the newest
    /// rules.
    pub(super) async fn await_first_record(&self) {
        let is_new = !self.membership.has_agreed() && self.views.load().catalog().is_empty();
        if is_new || self.due_protocol().is_some() {
            let is_expected = || {
                let protocol = newest_common(&self.protocols());
                needs_record(self.recorded_protocol(), protocol) && self.check_membership().is_ok()
            };
            self.until_none(|| is_expected().then_some(()), self.wait / 2).await.ok();
        }
    }

    /// Proposes each record when it is due, and returns once the catalog has this release's newest protocol.
    pub(crate) async fn record_protocol(self) {
        let is_done = || self.membership.gate().allows(NEWEST);
        let is_due = || self.agreement.status().stream.is_some() && self.due_protocol().is_some();
        loop {
            let waits = || (!is_done() && !is_due()).then_some(());
            match self.until_none(waits, RETRY).await {
                Err(WaitError::TimedOut(())) => continue,
                Ok(()) if !is_done() => {}
                Ok(()) | Err(WaitError::Stopping) => return,
            }
            let Some(protocol) = self.due_protocol() else { continue };
            let mut readers = self.speaking(|spoken| spoken >= Some(protocol));
            readers.push(self.own.region);
            if let Err(error) = self.agree(CatalogCommand::Upgrade { protocol, readers }).await {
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
    pub fn lacking(&self, protocol_min: u8) -> Vec<RegionId> {
        self.speaking(|protocol| protocol.is_some_and(|protocol| protocol < protocol_min))
    }

    fn recorded_protocol(&self) -> u8 {
        self.views.load().catalog().protocol()
    }

    fn due_protocol(&self) -> Option<u8> {
        protocol_to_record(self.recorded_protocol(), &self.protocols())
    }

    /// Returns the peers and witnesses whose protocol passes `test`.
    fn speaking(&self, test: impl Fn(Option<u8>) -> bool) -> Vec<RegionId> {
        let all = self.protocols().into_iter();
        all.filter(|(_, protocol)| test(*protocol)).map(|(region, _)| region).collect()
    }

    /// Returns each peer and witness with its protocol, which is `None` before a handshake.
    fn protocols(&self) -> Vec<(RegionId, Option<u8>)> {
        let protocol_of = |peer| self.links.get(&peer)?.health().protocol;
        let peers =
            self.membership.peers().into_iter().map(|it| (it.region, protocol_of(it.region)));
        peers.chain(self.agreement.transport.witness_protocols()).collect()
    }
}

/// Returns the newest protocol that all read, once all have been heard and unless the catalog has it.
fn protocol_to_record(recorded: u8, others: &[(RegionId, Option<u8>)]) -> Option<u8> {
    let has_heard_all = others.iter().all(|(_, protocol)| protocol.is_some());
    let protocol = newest_common(others);
    (has_heard_all && needs_record(recorded, protocol)).then_some(protocol)
}

fn needs_record(recorded: u8, protocol: u8) -> bool {
    protocol > recorded && protocol >= Gate::FIRST_RECORDED
}

/// Returns the newest protocol that this region shares with all that it has heard.
fn newest_common(others: &[(RegionId, Option<u8>)]) -> u8 {
    others.iter().filter_map(|(_, protocol)| *protocol).fold(NEWEST, u8::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to_record(recorded: u8, protocols: &[Option<u8>]) -> Option<u8> {
        let regions = ["b", "c"].map(|name| RegionId::new(name).unwrap());
        let others: Vec<_> = regions.into_iter().zip(protocols.iter().copied()).collect();
        protocol_to_record(recorded, &others)
    }

    #[test]
    fn the_newest_protocol_that_all_read_is_recorded() {
        assert_eq!(to_record(0, &[]), Some(NEWEST));
        assert_eq!(to_record(0, &[Some(NEWEST), Some(NEWEST)]), Some(NEWEST));
        for recorded in [0, 4] {
            assert_eq!(
                to_record(recorded, &[Some(NEWEST), Some(Gate::OLDEST)]),
                Some(Gate::OLDEST)
            );
        }
        assert_eq!(to_record(4, &[Some(NEWEST), Some(NEWEST)]), Some(NEWEST));
    }

    #[test]
    fn no_protocol_is_recorded_twice() {
        assert_eq!(to_record(Gate::OLDEST, &[Some(NEWEST), Some(Gate::OLDEST)]), None);
        assert_eq!(to_record(NEWEST, &[Some(NEWEST), Some(NEWEST)]), None);
    }

    #[test]
    fn nothing_is_recorded_while_a_region_is_unheard_or_too_old() {
        assert_eq!(to_record(0, &[Some(NEWEST), None]), None);
        assert_eq!(to_record(4, &[Some(NEWEST), None]), None);
        assert_eq!(to_record(0, &[Some(4), Some(3)]), None);
    }
}
