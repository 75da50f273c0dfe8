//! The retention actor periodically releases journal segments that are no longer needed or exceed the size
//! limit.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use actix::prelude::*;
use tombolo_causality::VersionVector;
use tombolo_protocol::decode_position;
use tombolo_replication::retention::{FeedAllowance, Segment, release_before};
use tombolo_storage::journal::{JournalPosition, JournalReader};
use tombolo_storage::{DiskSpace, Exhausted};

use crate::host::clock::{monotonic_ms, wall_ms};
use crate::host::watch;
use crate::leader::{LeaderActor, ReleaseSegments};
use crate::peers::links::Links;

const INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct RetentionActor {
    pub(crate) reader: JournalReader,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) links: Arc<Links>,
    /// The position from which a restart would replay.
    pub(crate) replay_from: watch::Receiver<Option<JournalPosition>>,
    pub(crate) journal_bytes_max: u64,
    pub(crate) feed: FeedAllowance,
    pub(crate) disk_space: Arc<DiskSpace>,
    /// The last time at which each segment was seen open, in monotonic ms.
    pub(crate) open_at_ms: BTreeMap<u64, u64>,
}

impl RetentionActor {
    fn release(&mut self) {
        let (segments, now_ms) = (self.reader.segments(), monotonic_ms());
        let Some((open, closed)) = segments.split_last() else { return };
        let first = closed.first().map_or(open.number, |segment| segment.number);
        self.open_at_ms.insert(open.number, now_ms);
        self.open_at_ms.retain(|number, _| *number >= first);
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
                // Stamps date only the segments of earlier runs: a change may arrive long after its stamp.
                age_ms: match self.open_at_ms.range(..=segment.number).next_back() {
                    Some((_, open_at_ms)) => now_ms - open_at_ms,
                    None => wall_ms().saturating_sub(end.stamp_floor.millis()),
                },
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
        let before = release_before(
            &closed,
            open.number,
            open.file_bytes,
            replay_from.segment,
            &acknowledged,
            self.journal_bytes_max,
        );
        let for_feed = self.feed.first_kept(now_ms, &closed, open.file_bytes);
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

impl Actor for RetentionActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.run_interval(INTERVAL, |actor, _| actor.release());
    }
}
