//! A verification compares this region's data with each peer's and repairs the differences.
//!
//! One runs at a time, peer by peer and span by span, on separate connections. It reads published views, so
//! it blocks nothing. Repairs go through the leader like any write. The latest results stay in memory.
//!
//! [`Survey`] chooses the next peer and this region's merge authority.

mod initiator;
mod keepalive;
mod local_data;
mod responder;

use core::time::Duration;
use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::sleep;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::reconciler::{ComparisonOutcome, Conclusion, Findings, Survey};

use self::initiator::PeerComparison;
pub(crate) use self::initiator::VerifyInitiator;
pub(crate) use self::local_data::{LocalData, PageSize};
pub(crate) use self::responder::VerifyResponder;
use crate::error::SubmitError;
use crate::host::clock::wall_ms;
use crate::peers::connection::ITEM_BYTES_MAX;
use crate::status::transfer_status::TransferStatus;

/// The limits of an offer.
const OFFER_LIMITS: PageSize = PageSize { items: 256, bytes: 256 << 10 };

const RUNS_MAX: usize = 1;

/// The number of results that are kept. Each comparison has one for each peer.
const RESULTS_MAX: usize = 128;

/// The first and the longest retry delay. The delay doubles each time.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(10), Duration::from_mins(10));

/// The result of the comparison with one peer.
#[derive(Clone, Debug)]
pub struct PeerVerification {
    /// The peer.
    pub region: RegionId,
    /// This region's vector at the start. The result holds as of this vector.
    pub vector: VersionVector,
    /// The differences found.
    pub findings: Findings,
    /// The number of changes in the vector that one side has quarantined and the other has applied.
    pub differing_exceptions: usize,
    /// The reason why the comparison is incomplete, if it is.
    pub reason: Option<String>,
}

/// The reason why a verification did not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum VerifyError {
    /// A comparison is under way.
    #[error("another verification is running")]
    Running,
    /// A state transfer is in progress.
    #[error("the region is copying a snapshot from a peer; retry later or use another region")]
    CatchingUp,
    /// A failover has voided writes that the region had committed.
    #[error("{}", SubmitError::Voided)]
    Voided,
    /// The region is stopping.
    #[error("the region is stopping")]
    Stopping,
}

impl PeerVerification {
    /// Returns true if both sides held the same data before any repair.
    pub fn is_identical(&self) -> bool {
        let is_complete = self.reason.is_none() && self.differing_exceptions == 0;
        is_complete && self.findings.is_identical()
    }

    fn outcome(&self) -> ComparisonOutcome {
        let Self { vector, findings, differing_exceptions, reason, .. } = self.clone();
        let is_behind = reason.is_some();
        Conclusion { vector, findings, differing_exceptions, is_behind }.outcome()
    }
}

#[derive(Debug)]
pub(crate) struct VerifyJob {
    /// The only peer to compare with, or `None` for all.
    only: Option<RegionId>,
    reply: oneshot::Sender<Vec<PeerVerification>>,
    permit: OwnedSemaphorePermit,
    history: VerificationHistory,
}

#[derive(Clone, Debug)]
pub(crate) struct Verifier {
    jobs: mpsc::Sender<VerifyJob>,
    permits: Arc<Semaphore>,
    history: VerificationHistory,
}

impl Verifier {
    pub(crate) fn new() -> (Self, mpsc::Receiver<VerifyJob>) {
        let (jobs, receiver) = mpsc::channel(RUNS_MAX);
        let permits = Arc::new(Semaphore::new(RUNS_MAX));
        (Self { jobs, permits, history: VerificationHistory::default() }, receiver)
    }

    /// Compares with every peer. The run continues if the caller leaves.
    pub(crate) async fn verify(&self) -> Result<Vec<PeerVerification>, VerifyError> {
        self.begin(None)?.await.map_err(|_| VerifyError::Stopping)
    }

    /// Returns true while a verification that this region began is running.
    pub(crate) fn is_busy(&self) -> bool {
        self.permits.available_permits() == 0
    }

    /// The latest results, newest first.
    pub(crate) fn history(&self) -> Vec<Verification> {
        self.history.newest_first()
    }

    /// Starts a comparison with one peer. The result goes to the log and the history.
    pub(crate) fn begin_with(&self, peer: RegionId) -> Result<(), VerifyError> {
        self.begin(Some(peer)).map(drop)
    }

    fn begin(
        &self,
        only: Option<RegionId>,
    ) -> Result<oneshot::Receiver<Vec<PeerVerification>>, VerifyError> {
        let permit =
            Arc::clone(&self.permits).try_acquire_owned().map_err(|_| VerifyError::Running)?;
        let (reply, verified) = oneshot::channel();
        let sent =
            self.jobs.try_send(VerifyJob { only, reply, permit, history: self.history.clone() });
        sent.map_err(|_| VerifyError::Stopping)?;
        Ok(verified)
    }
}

pub(crate) async fn serve(initiator: VerifyInitiator, mut jobs: mpsc::Receiver<VerifyJob>) {
    let own = initiator.own.region;
    while let Some(VerifyJob { only, reply, permit, history }) = jobs.recv().await {
        let is_selected = |peer: &&PeerComparison| only.is_none_or(|only| only == peer.link.peer);
        let peers = initiator.peers();
        let peers: Vec<_> = peers.iter().filter(is_selected).collect();
        let verified = verify(own, &peers).await;
        history.record(wall_ms(), &verified);
        // Release the permit first, so that the caller can start the next run.
        drop(permit);
        // The caller may have left. The result is already logged.
        reply.send(verified).ok();
    }
}

async fn verify(own: RegionId, peers: &[&PeerComparison]) -> Vec<PeerVerification> {
    let mut survey = Survey::new(own, peers.iter().map(|peer| peer.link.peer).collect());
    let mut all: Vec<PeerVerification> = Vec::new();
    while let Some((region, authority)) = survey.next_peer() {
        let Some(peer) = peers.iter().find(|peer| peer.link.peer == region) else { break };
        let mut verified = verify_one(peer, &authority).await;
        survey.record_outcome(verified.outcome());
        verified.reason = verified.reason.or_else(|| explain_oversized(&verified.findings));
        match all.iter_mut().find(|before| before.region == region) {
            Some(before) => {
                let found = &mut before.findings;
                found.repaired_items += verified.findings.repaired_items;
                if verified.is_identical() {
                    // Comparisons with other peers have since repaired the remaining items.
                    found.repaired_items = found.differing_items;
                }
                before.reason = verified.reason;
            }
            None => all.push(verified),
        }
    }
    all
}

/// Returns the reason and the remedy if `findings` count items that were too large to repair.
fn explain_oversized(findings: &Findings) -> Option<String> {
    let count = Some(findings.oversized_items).filter(|count| *count > 0)?;
    let remedy = "make them smaller; the logs name their keys";
    Some(format!("cannot repair items above {ITEM_BYTES_MAX} bytes ({count} found); {remedy}"))
}

async fn verify_one(peer: &PeerComparison, authority: &[RegionId]) -> PeerVerification {
    let region = peer.link.peer;
    match peer.run(authority).await {
        Ok(conclusion) => {
            let Conclusion { vector, findings, differing_exceptions, is_behind } = conclusion;
            let Findings { compared_items: all, differing_items, repaired_items, .. } = findings;
            tracing::info!(%region, all, differing_items, repaired_items, "compared data with a peer");
            let behind = "the peer had not caught up with this region when the comparison ended";
            let reason = is_behind.then(|| behind.to_owned());
            PeerVerification { region, vector, findings, differing_exceptions, reason }
        }
        Err(error) => {
            tracing::info!(%region, reason = %error, "cannot compare data with a peer");
            let vector = VersionVector::new();
            let findings = Findings::default();
            let reason = Some(error.to_string());
            PeerVerification { region, vector, findings, differing_exceptions: 0, reason }
        }
    }
}

/// A finished comparison with one peer.
#[derive(Clone, Debug)]
pub struct Verification {
    /// The time at which it ended, in ms since 1970.
    pub at_ms: u64,
    /// Its result.
    pub verified: PeerVerification,
}

/// A bounded list of results, newest first. Cloning shares it.
#[derive(Clone, Debug, Default)]
struct VerificationHistory(Arc<Mutex<VecDeque<Verification>>>);

impl VerificationHistory {
    fn record(&self, at_ms: u64, results: &[PeerVerification]) {
        let mut kept = self.0.lock();
        for verified in results.iter().rev().cloned() {
            kept.push_front(Verification { at_ms, verified });
        }
        kept.truncate(RESULTS_MAX);
    }

    fn newest_first(&self) -> Vec<Verification> {
        self.0.lock().iter().cloned().collect()
    }
}

/// A region verifies its data against its peers after each state transfer, and after a fork recovery.
///
/// The transferred state may lack items. If several regions lose their disks at about the same time, each has
/// a different part of the lost data, and equal version vectors hide that. A verification finds and joins
/// such items. Regions also differ if a recovered write met a tombstone in some, and its collection in others.
#[derive(Debug)]
pub(crate) struct TransferCheck {
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) verifier: Verifier,
}

impl TransferCheck {
    pub(crate) async fn run(self) {
        loop {
            self.transfer.ended().await;
            let (mut wait, wait_max) = BACKOFF;
            while !self.try_verify().await {
                sleep(wait).await;
                wait = wait_max.min(2 * wait);
            }
        }
    }

    /// Verifies once. One complete comparison is enough: the other peers hold the same data, or find out
    /// themselves.
    async fn try_verify(&self) -> bool {
        let is_complete = |verified: &PeerVerification| verified.reason.is_none();
        let verified = self.verifier.verify().await;
        let is_over = |all: Vec<PeerVerification>| all.is_empty() || all.iter().any(is_complete);
        !self.transfer.is_running() && verified.is_ok_and(is_over)
    }
}
