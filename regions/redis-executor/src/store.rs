//! Commands know only a [`KeyStore`]. This one gives them the rows of the leader or of a view, which both check the grant.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::{CheckedView, KeyRange, LeaderTable, RequestError};
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_keyspace::{Abort, KeyStore};
use tombolo_replication::Key;
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use crate::channel::{self, ChannelMessage};
use crate::error::abort;
use crate::executor::PipelineJob;
use crate::read_set::ReadSet;

/// The work that opening any key costs. It bounds the keys that the leader checks again.
const OPENED_KEY_BYTES: usize = 4 << 10;

/// A transaction or a script begins no further scan after this time.
const SCANNING_TIME: Duration = Duration::from_secs(5);

/// The thread of an attempt, and the rows that it reads there.
pub(crate) enum RowSource<'a, 'leader> {
    Leader(&'a mut LeaderTable<'leader>),
    Worker(&'a CheckedView),
    /// Only a blocking thread scans.
    Background {
        view: &'a CheckedView,
        reads: &'a mut ReadSet,
        began: Instant,
    },
}

/// The store of one attempt.
pub(crate) struct AttemptStore<'a, 'leader> {
    job: &'a PipelineJob,
    source: RowSource<'a, 'leader>,
    /// It is `None` once it is overdrawn. Only the next call fails, so one key of any size always fits.
    work_left: Option<usize>,
    pub(crate) seen: VersionVector,
    pub(crate) messages: Vec<ChannelMessage>,
}

impl<'a, 'leader> AttemptStore<'a, 'leader> {
    pub(crate) fn new(job: &'a PipelineJob, source: RowSource<'a, 'leader>, work: usize) -> Self {
        Self {
            job,
            source,
            work_left: Some(work),
            seen: VersionVector::new(),
            messages: Vec::new(),
        }
    }
}

impl KeyStore for AttemptStore<'_, '_> {
    fn get(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, Abort> {
        let name = self.job.pipeline.table;
        let work_left = self.work_left.ok_or(Abort::Exhausted)?;
        let state = match &mut self.source {
            RowSource::Leader(table) => table.get(key).map_err(abort)?,
            RowSource::Worker(view) => read(view, name, key).map_err(abort)?,
            RowSource::Background { view, reads, .. } => {
                let state = read(view, name, key).map_err(abort)?;
                reads.add_item(key.clone(), state.as_deref());
                state
            }
        };
        let mut work = OPENED_KEY_BYTES;
        if let Some(state) = &state {
            self.seen.join(state.context());
            work += state.footprint().shared_bytes;
        }
        self.work_left = work_left.checked_sub(work);
        Ok(state)
    }

    fn scan(
        &mut self,
        prefix: &str,
        after: Option<&Key>,
        visit: &mut dyn FnMut(&Key, Arc<ItemState>) -> bool,
    ) -> Result<(), Abort> {
        let RowSource::Background { view, reads, began } = &mut self.source else {
            return Err(Abort::Exhausted);
        };
        if began.elapsed() >= SCANNING_TIME {
            return Err(Abort::Exhausted);
        }
        let name = self.job.pipeline.table;
        let Some(prefix) = view.granted_prefix(name, prefix).map_err(abort)? else { return Ok(()) };
        let Some(table) = view.catalog().by_name(name) else { return Ok(()) };
        let mut range = KeyRange::all().with_prefix(prefix);
        if let Some(after) = after {
            range = range.after(after.clone());
        }
        // Without a home, a key that appears meanwhile counts as concurrent, like one from another region.
        let has_home = table.shape.strategy.home().is_some();
        let mut scanned = has_home.then(|| reads.add_scan(view, prefix));
        for row in view.scan(table, &range).map_err(abort)? {
            let (key, state) = row.map_err(abort)?;
            self.seen.join(state.context());
            if let Some(scanned) = &mut scanned {
                scanned.add_row(&state);
            }
            if !visit(&key, state) {
                break;
            }
        }
        Ok(())
    }

    fn save_cursor(&mut self, after: Key) -> u64 {
        self.job.executor.cursors.save(after)
    }

    fn load_cursor(&mut self, cursor: u64) -> Option<Key> {
        self.job.executor.cursors.load(cursor)
    }

    fn publish(&mut self, channel: &Bytes, content: &Bytes) -> Result<Reply, Abort> {
        if let Err(refusal) = channel::check_lengths(channel, content) {
            return Ok(refusal);
        }
        if let Some(principal) = &self.job.principal {
            // As with a key, `NOPERM` ends the whole unit, so that nothing of it is written.
            channel::check_grant(&principal.grant, Scope::Write, channel).map_err(Abort::Failed)?;
        }
        let subscribers = &self.job.executor.subscribers;
        let work_left = self.work_left.ok_or(Abort::Exhausted)?;
        self.work_left = work_left.checked_sub(subscribers.pattern_bytes() * channel.len());
        self.messages.push(ChannelMessage { channel: channel.clone(), content: content.clone() });
        Ok(Reply::count(subscribers.receivers(channel)))
    }

    fn published(&self) -> usize {
        self.messages.len()
    }

    fn keep_published(&mut self, count: usize) {
        self.messages.truncate(count);
    }
}

/// Reads a key. A database without a table is empty, but still refuses keys outside the grant.
fn read(view: &CheckedView, name: &str, key: &Key) -> Result<Option<Arc<ItemState>>, RequestError> {
    if let Some(table) = view.catalog().by_name(name) {
        return view.get(table, key);
    }
    view.check(name, key.as_str())?;
    Ok(None)
}
