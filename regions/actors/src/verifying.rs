//! Comparing what this region holds with what each peer holds, and repairing what differs.
//!
//! One comparison at a time; peer after peer, span after span, on connections of their own. It
//! looks at what is shown, so nothing waits for it, and what it joins goes through the leader like
//! any write. The latest results are kept in memory.
//!
//! Whom to compare with and for whom this region then speaks is decided by [`Survey`].

mod answering;
mod asking;
mod history;
mod holdings;

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::reconciler::{Conclusion, Ended, Findings, Survey};

pub(crate) use self::answering::Answering;
pub(crate) use self::asking::Asker;
use self::asking::Asking;
use self::history::History;
pub use self::history::Verification;
pub(crate) use self::holdings::Holdings;
use crate::clock::wall_ms;

/// What is offered at once, at most: items, and bytes of their states; one that is larger goes
/// alone.
const HELD: (usize, usize) = (256, 256 << 10);

/// Comparisons with all peers that are made at a time.
const RUNS_MAX: usize = 1;

/// What came of comparing with one peer.
#[derive(Clone, Debug)]
pub struct Verified {
    /// The peer.
    pub region: RegionId,
    /// What this region showed when it began: as of this both hold the same, where they do.
    pub vector: VersionVector,
    /// What was found.
    pub findings: Findings,
    /// Changes of the vector that one of both has set aside, and the other shows.
    pub differing_exceptions: usize,
    /// Why not everything was compared, where it was not.
    pub reason: Option<String>,
}

/// Why nothing was compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum VerifyError {
    /// A comparison is under way.
    #[error("the regions are being compared already")]
    Running,
    /// The region catches up by state.
    #[error("the region catches up with the others: until it has, its items do not fit together")]
    CatchingUp,
    /// The region is stopping.
    #[error("the region is stopping")]
    Stopping,
}

impl Verified {
    /// Whether both held the same, before anything was repaired.
    pub fn is_identical(&self) -> bool {
        let is_complete = self.reason.is_none() && self.differing_exceptions == 0;
        is_complete && self.findings.is_identical()
    }

    /// How it has ended, as far as others are concerned.
    fn ended(&self) -> Ended {
        let Self { vector, findings, differing_exceptions, reason, .. } = self.clone();
        let is_behind = reason.is_some();
        Conclusion { vector, findings, differing_exceptions, is_behind }.ended()
    }
}

#[derive(Debug)]
pub(crate) struct Job {
    /// The only peer to compare with; all of them where there is none.
    only: Option<RegionId>,
    reply: oneshot::Sender<Vec<Verified>>,
    turn: OwnedSemaphorePermit,
    history: History,
}

/// Has the regions compared.
#[derive(Clone, Debug)]
pub(crate) struct Verifier {
    jobs: mpsc::Sender<Job>,
    turn: Arc<Semaphore>,
    history: History,
}

impl Verifier {
    /// One, and its other end.
    pub(crate) fn new() -> (Self, mpsc::Receiver<Job>) {
        let (jobs, taken) = mpsc::channel(RUNS_MAX);
        let turn = Arc::new(Semaphore::new(RUNS_MAX));
        (Self { jobs, turn, history: History::default() }, taken)
    }

    /// Compares with every peer. Goes on to its end also where whoever asked has gone.
    pub(crate) async fn verify(&self) -> Result<Vec<Verified>, VerifyError> {
        self.begin(None)?.await.map_err(|_| VerifyError::Stopping)
    }

    /// Whether a comparison is under way that this region has begun.
    pub(crate) fn is_busy(&self) -> bool {
        self.turn.available_permits() == 0
    }

    /// The latest results, newest first.
    pub(crate) fn history(&self) -> Vec<Verification> {
        self.history.newest_first()
    }

    /// Begins to compare with one peer; what comes of it stands in the log.
    pub(crate) fn begin_with(&self, peer: RegionId) -> Result<(), VerifyError> {
        self.begin(Some(peer)).map(drop)
    }

    fn begin(
        &self,
        only: Option<RegionId>,
    ) -> Result<oneshot::Receiver<Vec<Verified>>, VerifyError> {
        let turn = Arc::clone(&self.turn).try_acquire_owned().map_err(|_| VerifyError::Running)?;
        let (reply, verified) = oneshot::channel();
        let sent = self.jobs.try_send(Job { only, reply, turn, history: self.history.clone() });
        sent.map_err(|_| VerifyError::Stopping)?;
        Ok(verified)
    }
}

/// Compares whenever it is asked to, for as long as somebody can ask.
pub(crate) async fn serve(asker: Asker, mut jobs: mpsc::Receiver<Job>) {
    let own = asker.own.region;
    while let Some(Job { only, reply, turn, history }) = jobs.recv().await {
        let is_meant = |peer: &&Asking| only.is_none_or(|only| only == peer.link.peer);
        let peers = asker.peers();
        let peers: Vec<_> = peers.iter().filter(is_meant).collect();
        let verified = verify(own, &peers).await;
        history.record(wall_ms(), &verified);
        // Whoever is told may ask for the next.
        drop(turn);
        // Whoever asked may have gone; the log has it.
        reply.send(verified).ok();
    }
}

async fn verify(own: RegionId, peers: &[&Asking]) -> Vec<Verified> {
    let mut survey = Survey::new(own, peers.iter().map(|peer| peer.link.peer).collect());
    let mut all: Vec<Verified> = Vec::new();
    while let Some((region, speaks_for)) = survey.next_peer() {
        let Some(peer) = peers.iter().find(|peer| peer.link.peer == region) else { break };
        let verified = verify_one(peer, &speaks_for).await;
        survey.ended(verified.ended());
        match all.iter_mut().find(|before| before.region == region) {
            Some(before) => {
                let found = &mut before.findings;
                found.repaired_items += verified.findings.repaired_items;
                if verified.is_identical() {
                    // What was left over has been settled with others since.
                    found.repaired_items = found.differing_items;
                }
                before.reason = verified.reason;
            }
            None => all.push(verified),
        }
    }
    all
}

async fn verify_one(peer: &Asking, speaks_for: &[RegionId]) -> Verified {
    let region = peer.link.peer;
    match peer.run(speaks_for).await {
        Ok(conclusion) => {
            let Conclusion { vector, findings, differing_exceptions, is_behind } = conclusion;
            let Findings { compared_items: all, differing_items, repaired_items, .. } = findings;
            tracing::info!(%region, all, differing_items, repaired_items, "compared with a peer");
            let behind = "it has not come yet to where this region was at the beginning";
            let reason = is_behind.then(|| behind.to_owned());
            Verified { region, vector, findings, differing_exceptions, reason }
        }
        Err(error) => {
            tracing::info!(%region, reason = %error, "a peer was not compared with");
            let (vector, findings) = (VersionVector::new(), Findings::default());
            let reason = Some(error.to_string());
            Verified { region, vector, findings, differing_exceptions: 0, reason }
        }
    }
}
