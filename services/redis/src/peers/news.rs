//! If the link between two regions is cut, each would take the other for lost, and their sentinels would disagree.
//!
//! So a report also lists the ready regions that its sender hears. Nobody passes that list on, so it cannot outlive the
//! sender's links.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_keyspace::{Attendance, Readiness};
use tombolo_protocol::ListenerAddresses;

use super::{ListenerTable, PeerListener, PeerListeners};
use crate::ServerState;

/// The latest that is known of another region's listeners.
#[derive(Debug)]
pub(crate) struct PeerNews {
    pub(crate) addresses: ListenerAddresses,
    /// It is `None` if nobody in reach hears from the region.
    pub(crate) readiness: Option<Readiness>,
}

impl PeerListener {
    fn addresses(&self) -> ListenerAddresses {
        ListenerAddresses {
            redis: self.status.address.clone(),
            sentinel: self.sentinel.address.clone(),
        }
    }
}

impl ListenerTable {
    fn heard(&self) -> impl Iterator<Item = (&RegionId, &PeerListener)> {
        self.present().filter(|(_, peer)| peer.is_current)
    }
}

impl PeerListeners {
    /// Returns the regions that tell this one that they are ready, by name.
    pub(crate) fn heard_ready(&self) -> Vec<(RegionId, ListenerAddresses)> {
        let table = self.table.lock();
        let ready = table.heard().filter(|(_, peer)| peer.status.is_ready);
        let mut ready: Vec<_> = ready.map(|(region, peer)| (*region, peer.addresses())).collect();
        ready.sort_by_key(|(region, _)| *region);
        ready
    }

    /// Returns true if a client has asked another region for a master.
    pub(crate) fn is_sentinel_used(&self) -> bool {
        // Earlier protocols report only the names.
        let is_used =
            |peer: &PeerListener| peer.sentinel.is_used || !peer.status.master_names.is_empty();
        self.table.lock().peers.values().any(is_used)
    }
}

impl ServerState {
    /// Counts the members that this region hears. Of those that send no reports, the agreement knows.
    pub(crate) fn attendance(&self) -> Attendance {
        let members = self.region.members();
        let mut agreement = self.region.agreement();
        agreement.witnesses.retain(|witness| !members.contains(*witness));
        // A member that the agreement misses says nothing about the others, even if its link still works.
        let mut heard: BTreeSet<_> = self.region.connected_peers(0).into_iter().collect_few();
        heard.extend(&agreement.witnesses);
        heard.retain(|region| !agreement.silent.contains(region));
        let reporting: Vec<_> =
            self.peers.table.lock().heard().map(|(region, _)| *region).collect();
        heard.extend(&reporting);
        Attendance {
            members: members.listed().len() + agreement.witnesses.len(),
            heard: 1 + heard.len(),
            reporting: 1 + reporting.len(),
            disconnected: agreement.disconnected,
        }
    }

    /// Returns the news of each other member that has any. A region's own report counts before that of a third.
    pub(crate) fn peer_news(&self) -> BTreeMap<RegionId, PeerNews> {
        let members = self.region.members();
        let table = self.peers.table.lock();
        let last = |peer: &PeerListener| PeerNews { addresses: peer.addresses(), readiness: None };
        let mut news: BTreeMap<_, _> =
            table.peers.iter().map(|(region, peer)| (*region, last(peer))).collect_few();
        for (region, addresses) in table.heard().flat_map(|(_, peer)| &peer.sentinel.ready) {
            let readiness = Some(Readiness::Ready);
            news.insert(*region, PeerNews { addresses: addresses.clone(), readiness });
        }
        for (region, peer) in table.heard() {
            let readiness =
                if peer.status.is_ready { Readiness::Ready } else { Readiness::NotReady };
            news.insert(*region, PeerNews { readiness: Some(readiness), ..last(peer) });
        }
        news.retain(|region, _| *region != self.region.name() && members.contains(*region));
        news
    }
}
