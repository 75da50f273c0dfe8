//! The retention task periodically releases journal segments that are no longer needed or exceed the size
//! limit.

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use tokio::time::sleep_until;
use tombolo_causality::VersionVector;
use tombolo_protocol::decode_position;
use tombolo_replication::retention::{JournalProgress, Segment, release_before};
use tombolo_storage::journal::{JournalPosition, JournalReader};
use tombolo_storage::{DiskSpace, Exhausted};

use crate::host::clock::monotonic_ms;
use crate::host::watch;
use crate::leader::{LeaderActor, ReleaseSegments};
use crate::peers::links::Links;
use crate::status::archive_hold::ArchiveHold;
use crate::status::feed_status::FeedStatus;
use crate::status::transfer_status::TransferStatus;

const INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct JournalRetention {
    pub(crate) reader: JournalReader,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) links: Arc<Links>,
    /// The position from which a restart would replay.
    pub(crate) replay_from: watch::Receiver<Option<JournalPosition>>,
    pub(crate) journal_bytes_max: u64,
    pub(crate) feed: Arc<FeedStatus>,
    pub(crate) archive: Arc<ArchiveHold>,
    pub(crate) disk_space: Arc<DiskSpace>,
    pub(crate) transfer: Arc<TransferStatus>,
}

impl JournalRetention {
    /// Runs until its thread ends.
    pub(crate) async fn run(self) {
        loop {
            sleep_until(self.links.cadence.next_tick(INTERVAL)).await;
            self.release();
        }
    }

    fn release(&self) {
        let segments = self.reader.segments();
        let now_ms = monotonic_ms();
        let Some((open, closed)) = segments.split_last() else { return };
        let first = closed.first().map_or(open.number, |segment| segment.number);
        self.feed.record_segments(now_ms, first, open.number);
        if self.transfer.is_running() {
            self.feed.record_transfer(now_ms);
        }
        if self.disk_space.exhausted() == Some(Exhausted::Space) {
            self.feed.give_way(now_ms, self.reader.retained_bytes());
        }
        let Some(replay_from) = *self.replay_from.borrow() else { return };
        // A segment ends where the next one begins.
        let ends = segments.iter().skip(1).map(|next| decode_position(&next.head));
        let closed = closed.iter().zip(ends).map(|(segment, end)| {
            end.map(|end| Segment {
                number: segment.number,
                bytes: segment.file_bytes,
                end: end.streams.vector(),
                age_ms: self.feed.age_ms(now_ms, segment.number, end.stamp_floor),
            })
        });
        let closed: Vec<Segment> = match closed.collect() {
            Ok(closed) => closed,
            Err(error) => {
                tracing::error!(%error, "cannot read a journal segment's header; old segments are kept");
                return;
            }
        };
        let acknowledged: Vec<_> =
            self.links.all().iter().map(|link| link.progress().known.direct().clone()).collect();
        let progress = JournalProgress {
            materialized: replay_from.segment,
            archived: self.archive.segment(),
            acknowledged: &acknowledged,
        };
        let before =
            release_before(&closed, open.number, open.file_bytes, progress, self.journal_bytes_max);
        // In a database, the open segment has no reserved size.
        let open_bytes = open.file_bytes.max(open.end.offset);
        let for_feed = self.feed.allowance().first_kept(now_ms, &closed, open_bytes);
        let before = for_feed.map_or(before, |kept| kept.min(before));
        self.mark_peers_needing_snapshot(&closed, before);
        if before > first && self.leader.try_send(ReleaseSegments { before }).is_err() {
            tracing::debug!("the writer is busy; deleting old journal segments later");
        }
    }

    /// Marks the peers that lack local changes from released segments: they need a state transfer.
    fn mark_peers_needing_snapshot(&self, closed: &[Segment], before: u64) {
        let Some(last) = closed.iter().rfind(|segment| segment.number < before) else { return };
        let own = self.links.own();
        let gone = last.end.iter().filter(|(replica, _)| replica.region == own);
        let gone = gone.collect::<VersionVector>();
        for link in self.links.all() {
            let mut progress = link.progress();
            if !progress.known.direct().descends(&gone) {
                progress.needs_snapshot = true;
            }
        }
    }
}
