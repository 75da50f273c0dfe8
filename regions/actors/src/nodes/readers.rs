//! A follower replays every write, and pins a connection. If all nodes followed all spaces, more nodes would add few writes.
//!
//! A takeover starts from the database in any case. So a node follows a space only while clients read it there.

use core::convert::Infallible;
use core::sync::atomic::Ordering;
use core::time::Duration;

use tokio::time::sleep;

use super::Nodes;

/// A node follows after so many reads within [`BUSY_TIME`], until there are fewer within [`QUIET_TIME`].
const READS: usize = 20;
const BUSY_TIME: Duration = Duration::from_secs(2);
const QUIET_TIME: Duration = Duration::from_secs(30);

impl Nodes {
    /// Counts a read that a follower could answer.
    pub fn count_read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }

    /// Runs `follow` whenever clients read the space on this node.
    pub(super) async fn while_read(&self, follow: impl AsyncFn() -> Infallible) -> Infallible {
        loop {
            if self.is_read_within(BUSY_TIME).await
                && let Ok(_permit) = self.process.roster.followers.try_acquire()
            {
                let readers_gone = async { while self.is_read_within(QUIET_TIME).await {} };
                tokio::select! {
                    biased;
                    () = readers_gone => {}
                    never = follow() => match never {},
                }
            }
        }
    }

    async fn is_read_within(&self, time: Duration) -> bool {
        self.reads.store(0, Ordering::Relaxed);
        sleep(time).await;
        self.reads.load(Ordering::Relaxed) >= READS
    }
}
