//! The search finds the fork point by comparing running hashes with the members.
//!
//! Where a log no longer has a hash, it compares the start records. A stream that the members refuse as behind their
//! horizon counts as forked at their position.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::timeout;
use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Purpose, Welcome};
use tombolo_replication::fork::{
    CommonPoint, MemberProgress, RefusalScan, SearchStep, fork_points, start_ids,
};
use tombolo_replication::{Catalog, Member, RunningHash, StartRecord, StreamPosition};
use tombolo_settings::Settings;
use tombolo_storage::{LogReader, RetainedChange, Store, View};
use tombolo_tls::Tls;

use super::ForkRecoveryError;
use super::history_client::{HistoryClient, incarnations, local_hash};
use crate::error::StartError;
use crate::peers::connection::ConnectionError;
use crate::peers::endpoint::PeerEndpoint;
use crate::peers::handshake::hello;
use crate::status::membership_view::MembershipView;

/// The time for resolving a peer's name.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);

/// The combined result from all members.
#[derive(Debug)]
pub(super) struct Fork {
    /// An incarnation of this region whose history has forked or is refused. Without one, it is the last incarnation.
    pub(super) from: ReplicaId,
    /// The last sequence that keeps its dot, for each incarnation of this region and each refused stream of another.
    pub(super) common: BTreeMap<ReplicaId, u64>,
    /// The join of the members' vectors.
    pub(super) known: VersionVector,
}

/// The members' reports on one incarnation.
#[derive(Clone, Copy, Debug, Default)]
struct IncarnationReports {
    /// The peer with the longest prefix of the local history, and its last sequence.
    longest_match: Option<(RegionId, u64)>,
    /// The last sequence before another history diverges.
    fork_point: Option<u64>,
}

/// A comparison that a log is too short to decide, after a state transfer or because segments were released.
#[derive(Clone, Copy, Debug)]
struct Inconclusive {
    peer: RegionId,
    replica: ReplicaId,
    /// The peer's position in the stream, if it reports one.
    remote: Option<StreamPosition>,
    /// The bounds of the possible fork point.
    between: (u64, u64),
}

impl Inconclusive {
    /// Returns true if `other`, whose log is long enough, has the same history up to this peer's position.
    /// The result for `other` then covers this peer too.
    async fn is_covered_by(
        &self,
        other: &mut HistoryClient,
        wait: Duration,
    ) -> Result<bool, ForkRecoveryError> {
        let Some(remote) = self.remote else { return Ok(false) };
        let up_to = [Dot::new(self.replica, remote.seq)];
        let theirs = hashes_of(other, &up_to, wait).await?;
        Ok(theirs == [Some(remote.hash)])
    }
}

/// Searches for the fork with all members except those in `without`.
pub(super) async fn find(
    settings: &Settings,
    without: &[RegionId],
    own: ReplicaId,
    store: &Store,
    view: &View,
) -> Result<Fork, ForkRecoveryError> {
    let membership = MembershipView::new(settings, store.overlay.views());
    let mut peers = membership.peers();
    let is_peer = |region: &&RegionId| peers.iter().any(|member| member.region == **region);
    if let Some(region) = without.iter().find(|region| !is_peer(region)) {
        return Err(ForkRecoveryError::NoSuchMember { region: *region });
    }
    peers.retain(|member| !without.contains(&member.region));
    if peers.is_empty() {
        return Err(ForkRecoveryError::NoPeers { own });
    }
    let mut reports = BTreeMap::<_, IncarnationReports>::new();
    let mut members = Vec::new();
    let wait = settings.replication.identity_check;
    let tls = Tls::load(settings).map_err(StartError::from)?;
    let call = async |member: &Member| {
        let peer = member.region;
        let unanswered = |because| ForkRecoveryError::Unanswered { peer, because };
        let address = membership.address(member);
        let (host, port) = address.ok_or_else(|| unanswered("no address found".to_owned()))?;
        let vector = (**view.vector()).clone();
        let hello = hello(settings.cluster.id.as_str(), own, vector, Purpose::Identify);
        let endpoint = PeerEndpoint::new(&host, port, tls.clone()).in_space(settings.space);
        // No later dial can use a slow look-up, so this one waits for it.
        endpoint.resolve(LOOKUP_TIMEOUT).await.map_err(|error| unanswered(error.to_string()))?;
        let called = HistoryClient::connect(&endpoint, hello, peer, wait).await;
        called.map_err(|error| unanswered(error.to_string()))
    };
    let mut inconclusive = Vec::new();
    for member in &peers {
        let client = call(member).await?;
        let Welcome { vector, horizon, .. } = client.welcome.clone();
        members.push(MemberProgress { region: member.region, vector, horizon });
        let log = store.reader.log();
        let mut comparison = HistoryComparison { client, wait, log, catalog: view.catalog() };
        for (replica, local) in incarnations(view, own.region) {
            let compared =
                comparison.compare(replica, local, reports.entry(replica).or_default()).await;
            match compared {
                Err(ForkRecoveryError::LogTooShort { from, to, .. }) => {
                    inconclusive.push(comparison.inconclusive(replica, (from, to)).await?);
                }
                compared => compared?,
            }
        }
    }
    for one in &inconclusive {
        let is_conclusive = |member: &&Member| {
            let mut of_it = inconclusive.iter().filter(|other| other.replica == one.replica);
            of_it.all(|other| other.peer != member.region)
        };
        let mut is_covered = false;
        for member in peers.iter().filter(is_conclusive) {
            is_covered = is_covered || one.is_covered_by(&mut call(member).await?, wait).await?;
        }
        if !is_covered {
            let (from, to) = one.between;
            return Err(ForkRecoveryError::LogTooShort { peer: one.peer, from, to });
        }
    }
    conclude(own, &reports, members, store, view)
}

/// Combines the members' reports with the changes that they refuse.
fn conclude(
    own: ReplicaId,
    reports: &BTreeMap<ReplicaId, IncarnationReports>,
    members: Vec<MemberProgress>,
    store: &Store,
    view: &View,
) -> Result<Fork, ForkRecoveryError> {
    for IncarnationReports { longest_match, fork_point } in reports.values() {
        if let (Some((peer, seq)), Some(common)) = (*longest_match, *fork_point)
            && seq > common
        {
            return Err(ForkRecoveryError::Split { peer, seq });
        }
    }
    let mut known = VersionVector::new();
    for member in &members {
        known.join(&member.vector);
    }
    // The journal may have released the refused changes of a region that still lacks the horizon.
    let is_behind = !known.descends(view.vector())
        && members.iter().any(|member| !view.vector().descends(&member.horizon));

    let shared = |reports: &IncarnationReports| {
        reports.fork_point.or(reports.longest_match.map(|(_, seq)| seq)).unwrap_or_default()
    };
    let shared = reports.iter().map(|(replica, reports)| (*replica, shared(reports))).collect_few();
    let mut scan = RefusalScan::new(members, shared);
    store.reader.each_change(|RetainedChange { sealed, .. }| {
        scan.visit(&sealed.change);
        Ok(())
    })?;
    if let Some((peer, dot)) = scan.split {
        return Err(ForkRecoveryError::RefusedAtPeer { peer, dot });
    }
    let common = scan.ends;
    let forked = reports.iter().find(|(_, reports)| reports.fork_point.is_some());
    let from = match forked {
        Some((replica, _)) => *replica,
        None if scan.has_refusal || is_behind => {
            let is_cut =
                |it: &ReplicaId| common.get(it).is_some_and(|end| *end < view.vector().get(it));
            reports.keys().copied().find(is_cut).unwrap_or(own)
        }
        None => return Err(ForkRecoveryError::NotForked { own }),
    };
    Ok(Fork { from, common, known })
}

struct HistoryComparison<'a> {
    client: HistoryClient,
    /// The timeout for each answer.
    wait: Duration,
    log: LogReader,
    catalog: &'a Catalog,
}

impl HistoryComparison<'_> {
    async fn compare(
        &mut self,
        replica: ReplicaId,
        local: StreamPosition,
        reports: &mut IncarnationReports,
    ) -> Result<(), ForkRecoveryError> {
        let both = self.client.shared_seq(replica, local);
        let common = self.last_common(replica, local, both).await?;
        if common < both {
            reports.fork_point = Some(reports.fork_point.map_or(common, |least| least.min(common)));
        } else if reports.longest_match.is_none_or(|(_, most)| most < both) {
            reports.longest_match = Some((self.client.peer, both));
        }
        Ok(())
    }

    /// Returns the last sequence up to `both` at which the two histories are equal.
    async fn last_common(
        &mut self,
        replica: ReplicaId,
        local: StreamPosition,
        both: u64,
    ) -> Result<u64, ForkRecoveryError> {
        if both == 0 {
            return Ok(0);
        }
        let (Some(ours), Some(theirs)) = self.hashes(replica, local, both).await? else {
            return self.last_common_start(Dot::new(replica, both), (0, both)).await;
        };
        if ours == theirs {
            return Ok(both);
        }
        let mut search = CommonPoint::before(both);
        loop {
            match search.step() {
                SearchStep::Probe(seq) => {
                    let (ours, theirs) = self.hashes(replica, local, seq).await?;
                    search.record(seq, ours, theirs);
                }
                SearchStep::Found(common) => return Ok(common),
                SearchStep::Unavailable { from, to } => {
                    return self.last_common_start(Dot::new(replica, both), (from, to)).await;
                }
            }
        }
    }

    /// Works like [`Self::last_common`], by the start records. The hashes have shown that the result is in this range.
    async fn last_common_start(
        &mut self,
        both: Dot,
        (from, to): (u64, u64),
    ) -> Result<u64, ForkRecoveryError> {
        let peer = self.client.peer;
        let too_short = ForkRecoveryError::LogTooShort { peer, from, to };
        let welcome = &self.client.welcome;
        let has_records = self.catalog.gate().allows(StartRecord::PROTOCOL_MIN)
            && welcome.protocol >= StartRecord::PROTOCOL_MIN
            && welcome.vector.contains(&both);
        if !has_records {
            return Err(too_short);
        }
        let theirs = answer_of(peer, self.wait, self.client.starts()).await?;
        let shared = [(both.replica, both.seq)].into_iter().collect();
        let points = fork_points(&start_ids(self.catalog.starts()), &theirs, &shared);
        let common = points.get(&both.replica).copied().unwrap_or(both.seq);
        if (from..=to).contains(&common) { Ok(common) } else { Err(too_short) }
    }

    /// Returns the local and the remote running hash at `seq`.
    async fn hashes(
        &mut self,
        replica: ReplicaId,
        local: StreamPosition,
        seq: u64,
    ) -> Result<(Option<RunningHash>, Option<RunningHash>), ForkRecoveryError> {
        let ours = local_hash(&mut self.log, replica, local, seq)?;
        let theirs = hashes_of(&mut self.client, &[Dot::new(replica, seq)], self.wait).await?;
        Ok((ours, theirs.into_iter().flatten().next()))
    }

    /// Records the peer's last position in a stream whose comparison was inconclusive.
    async fn inconclusive(
        &mut self,
        replica: ReplicaId,
        between: (u64, u64),
    ) -> Result<Inconclusive, ForkRecoveryError> {
        let peer = self.client.peer;
        let seq = self.client.remote_seq(&replica);
        let theirs = hashes_of(&mut self.client, &[Dot::new(replica, seq)], self.wait).await?;
        let remote = theirs.into_iter().flatten().next().map(|hash| StreamPosition { seq, hash });
        Ok(Inconclusive { peer, replica, remote, between })
    }
}

async fn hashes_of(
    client: &mut HistoryClient,
    up_to: &[Dot],
    wait: Duration,
) -> Result<Vec<Option<RunningHash>>, ForkRecoveryError> {
    answer_of(client.peer, wait, client.hashes(up_to)).await
}

async fn answer_of<T>(
    peer: RegionId,
    wait: Duration,
    request: impl Future<Output = Result<T, ConnectionError>>,
) -> Result<T, ForkRecoveryError> {
    let answered = timeout(wait, request).await;
    let answered = answered.unwrap_or(Err(ConnectionError::Silent));
    answered.map_err(|error| ForkRecoveryError::Unanswered { peer, because: error.to_string() })
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use tokio::io::{duplex, split};
    use tombolo_causality::Incarnation;
    use tombolo_protocol::{Frame, Protocols};

    use super::*;
    use crate::peers::connection::{FrameReader, FrameWriter, HELLO_BYTES_MAX};

    const WAIT: Duration = Duration::from_secs(5);

    /// Checks whether a member with the hash `ours` at change 7, after a state transfer, is covered by a
    /// member whose log has `theirs`.
    async fn is_covered(ours: u8, theirs: Option<u8>) -> bool {
        let [replica, peer] = ["a", "b"].map(|name| {
            let region = RegionId::new(name).unwrap();
            ReplicaId::new(region, Incarnation(1))
        });
        let hash = |byte| RunningHash([byte; 16]);
        let (local, remote) = duplex(1 << 10);
        let ((reading, writing), (input, output)) = (split(local), split(remote));
        let welcome = Welcome {
            replica: peer,
            protocol: Protocols::SUPPORTED.max,
            vector: [(replica, 9)].into_iter().collect(),
            horizon: VersionVector::new(),
            dialer_position: StreamPosition::default(),
            knows_more_members: false,
        };
        let reader = FrameReader::new(Box::new(reading));
        let writer = FrameWriter::new(Box::new(writing));
        let mut other = HistoryClient::from_connection(peer, welcome, reader, writer);
        let remote = Some(StreamPosition { seq: 7, hash: hash(ours) });
        let inconclusive = Inconclusive { peer: replica.region, replica, remote, between: (0, 7) };
        let answers = async {
            let mut input = FrameReader::new(Box::new(input));
            let mut output = FrameWriter::new(Box::new(output));
            let request = input.read(HELLO_BYTES_MAX, WAIT).await.unwrap();
            assert_eq!(request, Frame::RequestHistory { origin: replica, seq: 7 });
            output.write(&Frame::History { seq: 7, hash: theirs.map(hash) }).await.unwrap();
        };
        tokio::join!(inconclusive.is_covered_by(&mut other, WAIT), answers).0.unwrap()
    }

    #[tokio::test]
    async fn a_peer_without_a_log_is_covered_by_one_with_the_same_hash() {
        assert!(is_covered(1, Some(1)).await);
        assert!(!is_covered(1, Some(2)).await);
        assert!(!is_covered(1, None).await);
    }
}
