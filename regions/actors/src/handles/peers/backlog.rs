//! A bulk load can write faster than a link carries, and every later write then waits behind it.
//!
//! So a client can ask which regions still lack its writes, and slow down. Only regions that are receiving changes
//! count, because no wait helps the others. A client that must know whether its writes are everywhere asks about all.

use tombolo_causality::{Dot, RegionId, VersionVector};

use super::Peers;

/// A region that lacks changes of one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backlog {
    /// The region that is behind.
    pub region: RegionId,
    /// The last of the changes.
    pub written: Dot,
    /// The last sequence of that replica that the region is known to have.
    pub received: u64,
}

impl Backlog {
    /// Returns `None` if the region's `vector` has `written`.
    fn of(region: RegionId, vector: &VersionVector, written: Dot) -> Option<Self> {
        let received = vector.get(&written.replica);
        (received < written.seq).then_some(Self { region, written, received })
    }
}

impl Peers<'_> {
    /// Lists the connected regions, this one included, that lack some of `written` or of this region's own changes.
    ///
    /// It leaves out a peer that joins, needs a state transfer or is impaired, and the changes of an unreachable author.
    pub fn backlog(self, written: &VersionVector) -> Vec<Backlog> {
        let own = self.0.replica();
        let applied = (**self.0.data().view().vector()).clone();
        // A load must not take a short silence for a sign that the line is free.
        let links = self.0.links.all().into_iter();
        let receiving = links.filter(|link| link.may_be_receiving(self.0.replicas.silence_ms_max));
        let connected: Vec<_> = receiving.map(|link| link.peer).collect();
        let is_reachable = |dot: &Dot| connected.contains(&dot.replica.region);
        let mut writes: Vec<_> = written.dots().filter(is_reachable).collect();
        // Concurrent requests have different sessions. This region's latest change follows all that they wrote here.
        writes.push(Dot::new(own, applied.get(&own)));

        let peers = connected.iter().filter_map(|peer| Some((*peer, self.received_by(*peer)?)));
        let mut backlog = Vec::new();
        for (region, vector) in peers.chain([(own.region, applied)]) {
            let of_others = writes.iter().filter(|dot| dot.replica.region != region);
            backlog.extend(of_others.filter_map(|dot| Backlog::of(region, &vector, *dot)));
        }
        backlog
    }

    /// Lists the members, this one included, that are not known to have `written` and all that this region has.
    pub fn backlog_of_members(self, written: &VersionVector) -> Vec<Backlog> {
        let applied = (**self.0.data().view().vector()).clone();
        let mut wanted = applied.clone();
        wanted.join(written);
        let mut backlog = Vec::new();
        for region in self.0.membership.members().members().iter().map(|member| member.region) {
            let vector = if region == self.0.name() {
                applied.clone()
            } else {
                let link = self.0.links.get(&region);
                link.map(|link| link.progress().known.vector()).unwrap_or_default()
            };
            backlog.extend(wanted.dots().filter_map(|dot| Backlog::of(region, &vector, dot)));
        }
        backlog
    }

    /// Returns the changes that `peer` has stored, unless it takes no further ones from the stream now.
    fn received_by(self, peer: RegionId) -> Option<VersionVector> {
        let link = self.0.links.get(&peer)?;
        if self.0.membership.members().is_joining(peer) || link.health().impairment().is_some() {
            return None;
        }
        let progress = link.progress();
        (!progress.needs_snapshot && progress.transfer.is_none()).then(|| progress.known.vector())
    }
}
