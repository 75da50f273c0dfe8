//! Commands know only a [`KeyStore`]. This one gives them the rows of the leader or of a view, which both check the grant.
//!
//! Only a blocking thread loads a large key. Elsewhere such a key exhausts the attempt, which moves it there.

use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::{RegionId, StartTags, VersionVector};
use tombolo_datatypes::redis::stream::StreamId;
use tombolo_datatypes::{ItemHead, ItemState};
use tombolo_keyspace::{Abort, KeyStore, Rivals};
use tombolo_region::{CheckedView, Found, KeyRange, LeaderTable, RequestError};
use tombolo_replication::access::Scope;
use tombolo_replication::{Key, TableDefinition};
use tombolo_resp::{Bytes, Reply};

use crate::allowance::Stopwatch;
use crate::background::SLOW_LOADS;
use crate::channel::{self, ChannelKind, ChannelMessage};
use crate::error::abort;
use crate::executor::PipelineJob;
use crate::open_keys::OpenKeys;
use crate::read_set::ReadSet;

/// The work that opening any key costs. It bounds the keys that the leader checks again.
const OPENED_KEY_BYTES: usize = 4 << 10;

/// The most work that is charged for decoding one key. A larger key that needs no load was in memory already.
const DECODED_KEY_BYTES: usize = 256 << 10;

/// A key with this much memory takes a good part of a second to load.
const SLOW_LOAD_BYTES: usize = 64 << 20;

/// The memory that a lone `DEL` loads for one change, before its last key.
const ATOMIC_DELETION_BYTES: usize = 16 << 20;

/// A transaction or a script begins no further scan once it has run for this time.
const SCANNING_TIME: Duration = Duration::from_secs(5);

/// The thread of an attempt, and the rows that it reads there.
pub(crate) enum RowSource<'a, 'leader> {
    /// The attempt runs in the leader. The scheduler has already applied backpressure for the `declared` keys.
    Leader {
        table: &'a mut LeaderTable<'leader>,
        declared: &'a [Key],
    },
    Worker(&'a CheckedView),
    /// Only a blocking thread scans.
    Background {
        view: &'a CheckedView,
        reads: &'a mut ReadSet,
        began: Stopwatch,
        /// If this is `Some`, a key that is slow to load ends the attempt, and is stored here for the caller to load.
        slow_key: Option<&'a mut Option<Key>>,
    },
}

/// The store of one attempt.
pub(crate) struct AttemptStore<'a, 'leader> {
    job: &'a PipelineJob,
    source: RowSource<'a, 'leader>,
    /// The database's table, if the source is a view that has it.
    viewed_table: Option<&'a Arc<TableDefinition>>,
    /// The remaining work, or `None` once the allowance is exceeded. Only the next call fails, so one key of any size
    /// always fits.
    work_left: Option<usize>,
    loaded_bytes: usize,
    open_keys: OpenKeys,
    pub(crate) seen: VersionVector,
    pub(crate) messages: Vec<ChannelMessage>,
}

impl<'a, 'leader> AttemptStore<'a, 'leader> {
    pub(crate) fn new(job: &'a PipelineJob, source: RowSource<'a, 'leader>, work: usize) -> Self {
        let viewed_table = match source {
            RowSource::Leader { .. } => None,
            RowSource::Worker(view) | RowSource::Background { view, .. } => {
                view.catalog().by_name(job.pipeline.table)
            }
        };
        Self {
            job,
            source,
            viewed_table,
            work_left: Some(work),
            loaded_bytes: 0,
            open_keys: OpenKeys::default(),
            seen: VersionVector::new(),
            messages: Vec::new(),
        }
    }

    /// Finds a key without a load.
    fn find(&mut self, key: &Key) -> Result<Option<Found>, Abort> {
        self.work_left.ok_or(Abort::Exhausted)?;
        let found = match &mut self.source {
            RowSource::Leader { table, .. } => table.find(key),
            RowSource::Worker(view) | RowSource::Background { view, .. } => {
                match self.viewed_table {
                    Some(table) => view.find(table, key),
                    // A database without a table is empty, but still refuses keys outside the grant.
                    None => view
                        .check(self.job.pipeline.table, key.as_str())
                        .map(|()| None)
                        .map_err(RequestError::from),
                }
            }
        };
        let found = found.map_err(abort)?;
        self.spend(OPENED_KEY_BYTES);
        if let Some(Found::State(state)) = &found
            && state.leaf_count() > 0
        {
            self.spend(state.footprint().shared_bytes.min(DECODED_KEY_BYTES));
        }
        Ok(found)
    }

    fn load(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, Abort> {
        let RowSource::Background { view, .. } = self.source else { return Err(Abort::Exhausted) };
        // The leader holds all keys of a change at once. Beyond this size, a lone deletion works in steps.
        if self.loaded_bytes > ATOMIC_DELETION_BYTES
            && self.job.pipeline.first_unit().can_delete_in_steps()
        {
            return Err(Abort::Exhausted);
        }
        let table = view.table(self.job.pipeline.table).map_err(abort)?;
        let state = view.get(table, key).map_err(abort)?;
        if let Some(footprint) = state.as_deref().map(ItemState::footprint) {
            self.loaded_bytes += footprint.bytes;
            self.spend(footprint.shared_bytes);
        }
        Ok(state)
    }

    fn spend(&mut self, work: usize) {
        self.work_left = self.work_left.and_then(|left| left.checked_sub(work));
    }

    fn record_read(&mut self, key: &Key, version: Option<&VersionVector>) {
        if let Some(version) = version {
            self.seen.join(version);
        }
        if let RowSource::Background { reads, .. } = &mut self.source {
            reads.add_item(key.clone(), version);
        }
    }
}

impl KeyStore for AttemptStore<'_, '_> {
    fn database(&self) -> usize {
        self.job.pipeline.database
    }

    fn get(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, Abort> {
        let found = self.find(key)?;
        if let (RowSource::Background { .. }, Some(found)) = (&self.source, &found) {
            self.open_keys.open(self.job, key, found)?;
        }
        let state = match found {
            None => None,
            Some(Found::State(state)) => Some(state),
            Some(Found::Unloaded(unloaded)) => {
                // Such keys stay in memory even if the attempt closes them.
                let slow_bytes_max = self.job.executor.held_items_limits.bytes_max / SLOW_LOADS;
                if (SLOW_LOAD_BYTES..=slow_bytes_max).contains(&unloaded.bytes())
                    && let RowSource::Background { slow_key: Some(slow_key), .. } = &mut self.source
                {
                    **slow_key = Some(key.clone());
                    return Err(Abort::Exhausted);
                }
                let state = self.load(key)?;
                self.open_keys.set_loaded(key, state.as_deref().map_or(0, ItemState::loaded_bytes));
                state
            }
        };
        if let (RowSource::Leader { table, declared }, Some(state)) = (&self.source, &state)
            && table.delays_writes_to(state)
            && !declared.contains(key)
        {
            return Err(Abort::Exhausted);
        }
        self.record_read(key, state.as_deref().map(ItemState::context));
        Ok(state)
    }

    fn touch(&mut self, key: &Key, now_ms: u64) {
        self.job.executor.region.touch(self.job.pipeline.table, key, now_ms);
    }

    fn close(&mut self, key: &Key) {
        self.open_keys.close(key);
    }

    fn has_read_only_keys(&self) -> bool {
        self.job.principal.as_ref().is_some_and(|principal| principal.grants.single().is_none())
    }

    fn check_write(&self, key: &Key) -> Result<(), Abort> {
        let Some(principal) = &self.job.principal else { return Ok(()) };
        principal.grants.check(Scope::Write, self.job.pipeline.table, key.as_str()).map_err(abort)
    }

    fn head(&mut self, key: &Key) -> Result<Option<ItemHead>, Abort> {
        let found = self.find(key)?;
        let mut head = found.as_ref().and_then(Found::head);
        if found.is_some() && head.is_none() {
            head = self.load(key)?.map(|state| state.head());
        }
        self.record_read(key, head.as_ref().map(|head| &head.context));
        Ok(head)
    }

    fn scan(
        &mut self,
        prefix: &str,
        after: Option<&Key>,
        visit: &mut dyn FnMut(&Key, &ItemHead) -> bool,
    ) -> Result<(), Abort> {
        let RowSource::Background { view, reads, began, .. } = &mut self.source else {
            return Err(Abort::Exhausted);
        };
        if began.elapsed() >= SCANNING_TIME {
            return Err(Abort::Exhausted);
        }
        let name = self.job.pipeline.table;
        let granted = view.granted_prefixes(name).map_err(abort)?.within(prefix);
        let Some(prefix) = granted.common_start() else { return Ok(()) };
        let Some(table) = self.viewed_table else { return Ok(()) };
        let range = KeyRange::all().with_prefix(prefix).after(after.cloned());
        // Without a home, a key that appears meanwhile counts as concurrent, like one from another region. Otherwise a
        // script that clears a busy cache would never succeed.
        let has_home = table.shape.strategy.home().is_some();
        let mut scanned = has_home.then(|| reads.add_scan(view, prefix));
        for row in view.scan_heads(table, &range).map_err(abort)? {
            let (key, head) = row.map_err(abort)?;
            self.seen.join(&head.context);
            if let Some(scanned) = &mut scanned {
                scanned.add_row(&head);
            }
            if !visit(&key, &head) {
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

    fn has_moved(&self) -> bool {
        let view = self.job.executor.region.view();
        let table = view.catalog().by_name(self.job.pipeline.table);
        table.is_some_and(|table| !table.reign.ends.is_empty())
    }

    fn publish(
        &mut self,
        kind: ChannelKind,
        channel: &Bytes,
        content: &Bytes,
    ) -> Result<Reply, Abort> {
        if let Err(refusal) = channel::check_lengths(channel, content) {
            return Ok(refusal);
        }
        if let Some(principal) = &self.job.principal {
            // As with a key, `NOPERM` ends the whole unit, so that nothing of it is written.
            channel::check_grant(&principal.grants, Scope::Write, channel)
                .map_err(Abort::Failed)?;
        }
        let subscribers = &self.job.executor.subscribers;
        let work_left = self.work_left.ok_or(Abort::Exhausted)?;
        self.work_left = work_left.checked_sub(subscribers.pattern_bytes() * channel.len());
        self.messages.push(ChannelMessage {
            kind,
            channel: channel.clone(),
            content: content.clone(),
        });
        Ok(Reply::count(subscribers.receivers(kind, channel)))
    }

    fn published(&self) -> usize {
        self.messages.len()
    }

    fn keep_published(&mut self, count: usize) {
        self.messages.truncate(count);
    }

    fn region(&self) -> RegionId {
        self.job.executor.region.name()
    }

    fn start_tags(&self, context: &VersionVector) -> StartTags {
        self.job.executor.region.view().catalog().starts().tags(context)
    }

    fn rivals(&self) -> Option<Rivals> {
        let table = self.job.pipeline.table;
        let region = &self.job.executor.region;
        let members = region.members();
        let regions = members.listed().len();
        if regions <= 1 || region.view().catalog().by_name(table)?.shape.strategy.home().is_some() {
            return None;
        }
        let tag = StreamId::tag(region.name(), members.listed().iter().map(|member| member.region));
        Some(Rivals { table, region: region.name(), tag })
    }
}
