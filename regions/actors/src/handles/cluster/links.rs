//! Operators inspect and pause a region's links, follow state transfers, and compare its data with the peers'.

use tombolo_causality::{RegionId, ReplicaId};
use tombolo_replication::state_transfer::TransferProgress;
use tombolo_storage::StorageError;

use super::Cluster;
use crate::error::UnknownPeer;
use crate::host::clock;
use crate::peers::links::{Link, LinkStatus};
use crate::recovery::verification::{PeerVerification, Verification, VerifyError};

impl Cluster<'_> {
    /// All links, by peer.
    pub fn links(self) -> Vec<LinkStatus> {
        self.0.links.all().iter().map(|link| self.status(link)).collect()
    }

    /// Stops all traffic with `peer`, in both directions, until [`Self::resume_link`].
    pub async fn pause_link(self, peer: RegionId) -> Result<LinkStatus, PauseError> {
        self.set_paused(peer, true).await
    }

    /// Ends a pause. The link stays paused while the peer has paused it.
    pub async fn resume_link(self, peer: RegionId) -> Result<LinkStatus, PauseError> {
        self.set_paused(peer, false).await
    }

    async fn set_paused(self, peer: RegionId, paused: bool) -> Result<LinkStatus, PauseError> {
        let link = self.0.links.get(&peer).ok_or(UnknownPeer { peer })?;
        self.0.links.store_pause(&link, paused, &*self.0.disk)?;
        if let Some(replication) = link.replication() {
            replication.pause_changed().await.map_err(|_| PauseError::Stopping)?;
        }
        Ok(self.status(&link))
    }

    /// Compares this region's data with every peer's, in order of name, and repairs differences on both
    /// sides.
    pub async fn verify(self) -> Result<Vec<PeerVerification>, VerifyError> {
        self.check_comparable()?;
        self.0.verifier.verify().await
    }

    fn check_comparable(self) -> Result<(), VerifyError> {
        if self.0.health().is_voided() {
            Err(VerifyError::Voided)
        } else if self.0.health().is_copying() {
            Err(VerifyError::CatchingUp)
        } else {
            Ok(())
        }
    }

    /// The latest comparisons that this process began, newest first.
    pub fn verifications(self) -> Vec<Verification> {
        self.0.verifier.history()
    }

    /// Returns true while a verification that this region began is running.
    pub fn is_verifying(self) -> bool {
        self.0.verifier.is_busy()
    }

    /// Starts a comparison and repair with `peer`, and returns before it ends. Also prompts a state transfer
    /// if the peer needs changes that the journal no longer holds.
    pub async fn resync(self, peer: RegionId) -> Result<LinkStatus, ResyncError> {
        let link = self.0.links.get(&peer).ok_or(UnknownPeer { peer })?;
        self.check_comparable()?;
        self.0.verifier.begin_with(peer)?;
        if let Some(replication) = link.replication() {
            replication.reconnect().await.map_err(|_| VerifyError::Stopping)?;
        }
        Ok(self.status(&link))
    }

    fn status(self, link: &Link) -> LinkStatus {
        let view = self.0.data().view();
        let streams = &view.position().streams;
        let bytes_after = |own: &ReplicaId, after| {
            let bytes = self.0.journal.bytes_after(own, after, streams);
            bytes.unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot measure a peer's replication backlog");
                0
            })
        };
        let silence_ms_max = clock::ms(self.0.settings.replication.silence_max);
        let mut status = link.status(view.vector(), silence_ms_max, bytes_after);
        let clocks = self.0.links.clocks();
        status.clock_skew_ms = clocks.skew_ms(link.peer);
        status.wrong_clock =
            clocks.wrong_clock(link.peer, clock::ms(self.0.settings.leader.clock_skew_max));
        status
    }

    /// Returns the progress of the state transfer that `region` receives. A peer's is known only while it is
    /// reachable.
    pub fn transfer_progress(self, region: RegionId) -> Option<TransferProgress> {
        if region == self.0.name() {
            return self.0.transfer.progress();
        }
        let link = self.0.links.get(&region)?;
        let progress = link.progress().transfer;
        progress.filter(|_| link.is_usable(clock::ms(self.0.settings.replication.silence_max)))
    }

    /// Returns the disk space that the spool of this region's state transfer takes.
    pub fn spool_bytes(self) -> u64 {
        self.0.transfer.spool_bytes()
    }

    /// Returns the number of copies of a peer's state that this process has begun.
    pub fn state_copies(self) -> u64 {
        self.0.transfer.copies()
    }
}

/// The reason why a resync did not start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ResyncError {
    /// There is no such peer.
    #[error(transparent)]
    UnknownPeer(#[from] UnknownPeer),
    /// A verification cannot start now.
    #[error(transparent)]
    Verify(#[from] VerifyError),
}

/// The reason why a link was not paused or resumed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PauseError {
    /// There is no such peer.
    #[error(transparent)]
    UnknownPeer(#[from] UnknownPeer),
    /// The setting could not be stored.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The region is stopping.
    #[error("the region is stopping")]
    Stopping,
}
