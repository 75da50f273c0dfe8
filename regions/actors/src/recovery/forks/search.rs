//! The search finds the fork point by comparing running hashes with the members.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::timeout;
use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::Purpose;
use tombolo_replication::fork::{CommonPoint, SearchStep};
use tombolo_replication::{Member, RunningHash, StreamPosition};
use tombolo_settings::Settings;
use tombolo_storage::{LogReader, Store, View};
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
    /// An incarnation of this region whose history has forked.
    pub(super) from: ReplicaId,
    /// The last sequence shared with the members, for each incarnation of this region.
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
    let mut known = VersionVector::new();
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
        known.join(&client.welcome.vector);
        let mut comparison = HistoryComparison { client, wait, log: store.reader.log() };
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
    for IncarnationReports { longest_match, fork_point } in reports.values() {
        if let (Some((peer, seq)), Some(common)) = (*longest_match, *fork_point)
            && seq > common
        {
            return Err(ForkRecoveryError::Split { peer, seq });
        }
    }
    let forked = reports.iter().find(|(_, reports)| reports.fork_point.is_some());
    let from = forked.map(|(replica, _)| *replica).ok_or(ForkRecoveryError::NotForked { own })?;
    let common = |reports: IncarnationReports| {
        reports.fork_point.or(reports.longest_match.map(|(_, seq)| seq)).unwrap_or_default()
    };
    let common =
        reports.into_iter().map(|(replica, reports)| (replica, common(reports))).collect_few();
    Ok(Fork { from, common, known })
}

struct HistoryComparison {
    client: HistoryClient,
    /// The timeout for each answer.
    wait: Duration,
    log: LogReader,
}

impl HistoryComparison {
    async fn compare(
        &mut self,
        replica: ReplicaId,
        local: StreamPosition,
        reports: &mut IncarnationReports,
    ) -> Result<(), ForkRecoveryError> {
        let both = self.client.shared_seq(replica, local);
        if both == 0 || self.is_same(replica, local, both).await? {
            if reports.longest_match.is_none_or(|(_, most)| most < both) {
                reports.longest_match = Some((self.client.peer, both));
            }
            return Ok(());
        }
        let mut search = CommonPoint::before(both);
        let common = loop {
            match search.step() {
                SearchStep::Probe(seq) => {
                    let (ours, theirs) = self.hashes(replica, local, seq).await?;
                    search.record(seq, ours, theirs);
                }
                SearchStep::Found(common) => break common,
                SearchStep::Unavailable { from, to } => return Err(self.too_short(from, to)),
            }
        };
        reports.fork_point = Some(reports.fork_point.map_or(common, |least| least.min(common)));
        Ok(())
    }

    async fn is_same(
        &mut self,
        replica: ReplicaId,
        local: StreamPosition,
        seq: u64,
    ) -> Result<bool, ForkRecoveryError> {
        match self.hashes(replica, local, seq).await? {
            (Some(ours), Some(theirs)) => Ok(ours == theirs),
            _ => Err(self.too_short(0, seq)),
        }
    }

    fn too_short(&self, from: u64, to: u64) -> ForkRecoveryError {
        ForkRecoveryError::LogTooShort { peer: self.client.peer, from, to }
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
    let peer = client.peer;
    let answered = timeout(wait, client.hashes(up_to)).await;
    let answered = answered.unwrap_or(Err(ConnectionError::Silent));
    answered.map_err(|error| ForkRecoveryError::Unanswered { peer, because: error.to_string() })
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use tokio::io::{duplex, split};
    use tombolo_causality::Incarnation;
    use tombolo_protocol::{Frame, Protocols, Welcome};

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
