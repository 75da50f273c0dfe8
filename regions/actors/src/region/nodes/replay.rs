//! The node that takes a space over is busy with its own. On a small machine, the replay of a full layer then takes many seconds.
//!
//! So a space's holder also seals by time. A slow machine then leaves a short journal, and a fast one keeps large layers.

use core::convert::Infallible;
use core::time::Duration;

use tokio::time::sleep;

use crate::leader::SealForReplay;
use crate::region::Region;

/// Replaying takes about a tenth of the CPU time of writing.
const SEAL_INTERVAL: Duration = Duration::from_secs(10);
/// A shorter journal is not worth a commit of the state.
const SHORT_JOURNAL_BYTES: usize = 512 << 10;

impl Region {
    /// Bounds the journal that the next holder must replay, until the future is dropped.
    pub async fn keep_replay_short(&self) -> Infallible {
        loop {
            sleep(SEAL_INTERVAL).await;
            // The supervisor reports a leader that has ended.
            self.0.leader.send(SealForReplay(SHORT_JOURNAL_BYTES)).await.ok();
        }
    }
}
