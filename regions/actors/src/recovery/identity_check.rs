//! The identity check decides whether a restarting region may keep its incarnation.
//!
//! Only the peers can tell whether shipped changes are missing here, after a faulty sync or a restore from a
//! copy. Each peer drops its old connection and reports its position in this replica's stream. The region
//! then compares the histories of all its incarnations with the peer's.

use core::cell::Cell;
use core::time::Duration;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{
    Purpose, RefusalCode, Welcome, evidence_from_refusal, peer_requiring_transfer,
};
use tombolo_replication::StreamPosition;
use tombolo_replication::incarnation::{IncarnationVerdict, PeerEvidence, evidence, verdict};
use tombolo_replication::state_transfer::{HorizonCheck, furthest_ahead};
use tombolo_storage::journal::JournalReader;

use crate::peers::connection::ConnectionError;
use crate::peers::handshake::hello;
use crate::peers::links::Link;
use crate::recovery::forks::HistoryClient;

/// The pause before a peer is dialled again.
pub(crate) const REDIAL_INTERVAL: Duration = Duration::from_millis(50);

/// The combined result of the peers' answers.
#[derive(Clone, Debug)]
pub(crate) struct IdentityOutcome {
    pub(crate) verdict: IncarnationVerdict,
    /// A peer whose answer caused the verdict, and that answer.
    pub(crate) because: Option<(RegionId, String)>,
    /// The donor for a state transfer, if the region has lost acknowledged data.
    pub(crate) donor: Option<RegionId>,
}

/// The local state that the peers' answers are checked against.
#[derive(Debug)]
pub(crate) struct IdentityQuery {
    pub(crate) cluster: String,
    pub(crate) replica: ReplicaId,
    pub(crate) local: StreamPosition,
    pub(crate) vector: VersionVector,
    /// All incarnations of this region, with their positions.
    pub(crate) incarnations: Vec<(ReplicaId, StreamPosition)>,
    pub(crate) journal: JournalReader,
    /// True if the directory was restored from a backup and not written to since.
    pub(crate) is_restored: bool,
}

/// Asks all peers at once.
pub(crate) async fn check(
    query: &IdentityQuery,
    peers: &[Arc<Link>],
    wait: Duration,
) -> IdentityOutcome {
    let answers = join_all(peers.iter().map(|peer| query_peer(query, peer, wait))).await;
    let named: Vec<_> = peers.iter().map(|link| link.peer).zip(&answers).collect();
    let donor = choose_donor(&named, &query.vector, query.is_restored);
    let verdict = verdict(answers.iter().map(|answer| answer.finding));
    // Find a peer whose answer alone gives the same verdict.
    let decides = |finding| self::verdict([finding]) == verdict;
    let mut answers = peers.iter().zip(answers);
    let because = answers.find(|(_, answer)| decides(answer.finding));
    let because = because.map(|(link, answer)| (link.peer, answer.text));
    IdentityOutcome { verdict, because, donor }
}

/// Returns the peer whose state a region that has applied `visible` needs before it serves, if any.
fn choose_donor(
    answers: &[(RegionId, &PeerAnswer)],
    visible: &VersionVector,
    is_restored: bool,
) -> Option<RegionId> {
    let mut horizons = HorizonCheck::default();
    let mut refusals = Vec::new();
    for (peer, answer) in answers {
        horizons.record(*peer, &answer.horizon);
        refusals.extend(answer.refusal.map(|code| (*peer, code)));
    }
    let applied = || answers.iter().map(|(peer, answer)| (*peer, &answer.vector));
    let collector = horizons.donor(visible);
    // A peer with all of that donor's changes has its horizon too, and saves a second transfer.
    let floor = applied().find(|(peer, _)| Some(*peer) == collector);
    let able = applied().filter(|(_, vector)| floor.is_none_or(|(_, it)| vector.descends(it)));
    let ahead = is_restored.then(|| furthest_ahead(able, visible)).flatten();
    peer_requiring_transfer(&refusals).or(ahead).or(collector)
}

struct PeerAnswer {
    finding: PeerEvidence,
    /// The answer in words, for the log.
    text: String,
    horizon: VersionVector,
    /// The changes that the peer has applied.
    vector: VersionVector,
    refusal: Option<RefusalCode>,
}

impl PeerAnswer {
    fn without_data(finding: PeerEvidence, text: String) -> Self {
        let horizon = VersionVector::new();
        let vector = VersionVector::new();
        Self { finding, text, horizon, vector, refusal: None }
    }
}

async fn query_peer(query: &IdentityQuery, link: &Link, wait: Duration) -> PeerAnswer {
    let still_runs = Cell::new(false);
    let answered = timeout(wait, async {
        loop {
            let answered = query_once(query, link, wait).await;
            match answered {
                // The previous process's last frames may still have been in transit. The report stands until
                // the peer takes it back, also if the peer fails meanwhile.
                Err(ConnectionError::Refused { code: RefusalCode::Running, .. }) => {
                    still_runs.set(true);
                    sleep(REDIAL_INTERVAL).await;
                }
                // A peer that is starting as well may not listen yet.
                Err(error) if error.is_unreachable() => sleep(REDIAL_INTERVAL).await,
                answered => break answered,
            }
        }
    });
    let local = query.local;
    match answered.await {
        Ok(Ok((finding, welcome))) => {
            link.record_handshake(&welcome.vector);
            let text = match finding {
                PeerEvidence::KnowsMore if welcome.dialer_position.seq <= local.seq => {
                    "it has changes from another incarnation of this region".to_owned()
                }
                PeerEvidence::Silent => {
                    "it lists a member that this region has not contacted".to_owned()
                }
                _ => format!(
                    "it has {} changes of this region, and the data directory has {}",
                    welcome.dialer_position.seq, local.seq
                ),
            };
            PeerAnswer {
                finding,
                text,
                horizon: welcome.horizon,
                vector: welcome.vector,
                refusal: None,
            }
        }
        Ok(Err(ConnectionError::Refused { code, detail })) => {
            let refused = PeerAnswer::without_data(evidence_from_refusal(code), detail);
            PeerAnswer { refusal: Some(code), ..refused }
        }
        _ if still_runs.get() => PeerAnswer::without_data(
            PeerEvidence::Running,
            "another process of this region is running".to_owned(),
        ),
        Ok(Err(error)) => PeerAnswer::without_data(PeerEvidence::Silent, error.to_string()),
        Err(_) => {
            let text = format!("it did not answer within {} ms", wait.as_millis());
            PeerAnswer::without_data(PeerEvidence::Silent, text)
        }
    }
}

async fn query_once(
    query: &IdentityQuery,
    link: &Link,
    wait: Duration,
) -> Result<(PeerEvidence, Welcome), ConnectionError> {
    let IdentityQuery { cluster, replica, local, vector, incarnations, journal, .. } = query;
    let hello = hello(cluster, *replica, vector.clone(), Purpose::Identify);
    let mut client = HistoryClient::connect(&link.endpoint, hello, link.peer, wait).await?;
    let (_, divergence) = client.find_divergence(incarnations, journal.log()).await?;
    let welcome = client.welcome;
    let Welcome { dialer_position, vector: theirs, knows_more_members, .. } = &welcome;
    let finding = if divergence.is_some() {
        PeerEvidence::KnowsOtherwise
    } else {
        evidence(*local, *dialer_position)
            .across_incarnations(*replica, vector, theirs)
            .unless(*knows_more_members)
    };
    Ok((finding, welcome))
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Incarnation;

    use super::*;

    /// Returns the vector with these counts of two streams.
    fn vector(counts: [u64; 2]) -> VersionVector {
        let replica = |nth| ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(nth));
        (1..).map(replica).zip(counts).filter(|(_, count)| *count > 0).collect()
    }

    /// Returns the donor for a region that has applied `[1, 0]`. Each peer has a horizon and a vector.
    fn donor(peers: [([u64; 2], [u64; 2]); 2], is_restored: bool) -> Option<String> {
        let answers = peers.map(|(horizon, applied)| PeerAnswer {
            horizon: vector(horizon),
            vector: vector(applied),
            ..PeerAnswer::without_data(PeerEvidence::KnowsMore, String::new())
        });
        let regions = ["b", "c"].map(|name| RegionId::new(name).unwrap());
        let named: Vec<_> = regions.into_iter().zip(&answers).collect();
        choose_donor(&named, &vector([1, 0]), is_restored).map(|donor| donor.to_string())
    }

    #[test]
    fn a_restored_region_takes_the_peer_furthest_ahead_among_those_with_the_horizon() {
        let (behind, ahead) = (([3, 0], [4, 0]), ([3, 0], [9, 0]));
        assert_eq!(donor([behind, ahead], true).as_deref(), Some("c"));
        assert_eq!(donor([ahead, behind], true).as_deref(), Some("b"));
        let without_horizon = ([0, 0], [3, 9]);
        assert_eq!(donor([behind, without_horizon], true).as_deref(), Some("b"));
    }

    #[test]
    fn a_region_that_was_only_away_needs_a_donor_only_behind_the_horizon() {
        let within = ([1, 0], [9, 0]);
        assert_eq!(donor([within, within], false), None);
        assert_eq!(donor([within, ([3, 0], [4, 0])], false).as_deref(), Some("c"));
    }
}
