//! The evictor keeps each table with `bytes_max` near its bound. The tables take turns, a round at a time.
//!
//! A round chooses its victims on a view. The leader evicts those that nobody has written since, as one change.
//! Writers wait for the evictor, so it does not run at low priority.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use tokio::time::{sleep, timeout};
use tombolo_actors::host::clock::monotonic_ms;
use tombolo_actors::host::reads::in_background;
use tombolo_actors::host::watch;
use tombolo_actors::{
    Impairment, LeaderTable, Procedure, ProcedureScope, ProcedureWrite, RequestError,
    ReservedMemory,
};
use tombolo_datatypes::{Operation, Work};
use tombolo_replication::eviction::{CacheKeys, KeyShare, Victim, VictimQueue, WriteOrderEntry};
use tombolo_replication::index::{Index, IndexId};
use tombolo_replication::leader::TurnLimits;
use tombolo_replication::{EvictionPolicy, Key, TableDefinition, TableId};
use tombolo_storage::{Needed, Prefetched, StorageError, View, with_causes};

use super::RedisCache;
use super::usage::RedisUsage;

/// The pause while an excess waits for this region's turn, its index or its leader.
const POLL: Duration = Duration::from_millis(50);
/// The pause after a failed read, and while no table exceeds its bound.
const REST: Duration = Duration::from_secs(1);

/// The time of the next step, from the least urgent to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum NextStep {
    OnChange,
    AfterRest,
    Soon,
    Now,
}

#[derive(Debug, Default)]
struct Evictor {
    /// The queue of each index by last write. A table has another one after a change of its policy.
    queues: BTreeMap<IndexId, VictimQueue>,
}

/// All that another thread needs to choose victims.
struct EvictionRound {
    view: Arc<View>,
    usage: Arc<RedisUsage>,
    table: Arc<TableDefinition>,
    index: IndexId,
    due_bytes: u64,
    share: KeyShare,
    earliest_write_ms: Option<u64>,
    /// The time up to which deadlines have passed.
    expiry_ms: u64,
    clock_ms: u64,
}

impl Evictor {
    async fn run(mut self, cache: Weak<RedisCache>, mut changed: watch::Receiver<()>) {
        loop {
            changed.mark_seen();
            let next = match cache.upgrade() {
                Some(cache) => self.step(&cache).await,
                None => return,
            };
            match next {
                NextStep::OnChange => drop(changed.changed().await),
                NextStep::AfterRest => drop(timeout(REST, changed.changed()).await),
                NextStep::Soon => drop(timeout(POLL, changed.changed()).await),
                NextStep::Now => {}
            }
        }
    }

    async fn step(&mut self, cache: &RedisCache) -> NextStep {
        let mut next = NextStep::OnChange;
        let mut cached_keys = 0;
        let mut queues = core::mem::take(&mut self.queues);
        for size in cache.sizes() {
            let id = size.table.id;
            let stepped = if !size.is_complete {
                cache.count_keys(id).await.map(|()| NextStep::Now)
            } else if let Some(index) = Index::by_last_write(&size.table).as_ref().map(Index::id) {
                cached_keys += size.totals.keys;
                let queue =
                    self.queues.entry(index).or_insert(queues.remove(&index).unwrap_or_default());
                if Some(size.totals.bytes) > size.totals.eviction_target(&size.table.shape.schema) {
                    cache.evict(id, queue).await
                } else {
                    Ok(NextStep::AfterRest)
                }
            } else {
                continue;
            };
            next = next.max(*stepped.as_ref().unwrap_or(&NextStep::Soon));
            if let Err(error) = stepped {
                // A stop closes the state before it ends this task.
                if cache.actors.health().impairment() != Some(Impairment::Stopping) {
                    let error = with_causes(&error);
                    let table = size.table.name.as_str();
                    tracing::warn!(error, table, "cannot read keys to count or evict; retrying");
                }
                sleep(REST).await;
            }
        }
        cache.usage.reads.fit(cached_keys, cache.actors.settings().memory_bytes_max());
        next
    }
}

impl RedisCache {
    /// Starts the evictor.
    pub(crate) fn start(self: &Arc<Self>) {
        let cache = Arc::downgrade(self);
        let changed = self.usage.changed.subscribe();
        self.actors.spawn_foreground(move || Evictor::default().run(cache, changed));
    }

    /// Runs one round, if one is due. After an error, `queue` begins again.
    async fn evict(&self, id: TableId, queue: &mut VictimQueue) -> Result<NextStep, StorageError> {
        let Some(round) = self.begin_round(id) else { return Ok(NextStep::Soon) };
        let table = Arc::clone(&round.table);
        let mut moved = core::mem::take(queue);
        let chosen = in_background(move || {
            if let Some(written_ms) = round.earliest_write_ms {
                moved.rewind(written_ms);
            }
            let victims = moved.take(&round, round.due_bytes, round.share, round.clock_ms)?;
            Ok(victims.map(|victims| (moved, victims)))
        });
        let Some((moved, victims)) = chosen.await? else { return Ok(NextStep::Soon) };
        *queue = moved;
        if victims.is_empty() {
            return Ok(NextStep::Now);
        }
        let commit_point =
            table.shape.strategy.home().map(|_| self.actors.peers().commit_point(&table));
        let scope =
            ProcedureScope { table: Arc::clone(&table), principal: None, user: None, commit_point };
        let eviction =
            EvictionProcedure::new(Arc::clone(&table), self.method_for(&table), victims.clone());
        let finished =
            self.actors.data().run_procedure(eviction, scope, ReservedMemory::default()).await;
        match finished.map_err(RequestError::from).and_then(|(output, _)| output) {
            Ok(unreached) => queue.put_back(unreached),
            Err(error) => {
                tracing::debug!(%error, table = table.name.as_str(), "cannot evict; retrying");
                queue.put_back(victims);
                sleep(POLL).await;
            }
        }
        Ok(NextStep::Now)
    }

    fn method_for(&self, table: &TableDefinition) -> EvictionMethod {
        // The stranded writes of an `async` home merge later, so they count as concurrent.
        let has_one_writer = self.actors.cluster().members().members().len() == 1
            || table.shape.strategy.home().is_some()
                && table.reign.holder.is_some_and(|holder| holder.survives_failover);
        if table.shape.schema.eviction == EvictionPolicy::Volatile && !has_one_writer {
            EvictionMethod::EarlyExpiry
        } else {
            EvictionMethod::Removal
        }
    }

    fn begin_round(&self, id: TableId) -> Option<EvictionRound> {
        let members: Vec<_> =
            self.actors.cluster().members().members().iter().map(|member| member.region).collect();
        let may_write = !self.actors.health().is_catching_up() && self.actors.cluster().is_member();
        let mut tables = self.usage.lock();
        let usage = tables.by_id.get_mut(&id)?;
        let fill = usage.fill()?;
        let view = self.actors.data().view();
        let table = Arc::clone(&usage.definition);
        let decides =
            table.shape.strategy.home().is_none() || self.actors.cluster().homes().serves(&table);
        let Some(index) = view.write_order(&table).filter(|_| may_write && decides) else {
            usage.duty.postpone();
            return None;
        };
        let due_bytes = usage.duty.due_bytes(fill, &members, monotonic_ms());
        (due_bytes > 0).then(|| EvictionRound {
            view,
            usage: Arc::clone(&self.usage),
            table,
            index,
            due_bytes,
            share: usage.duty.share(fill),
            earliest_write_ms: usage.earliest_write_ms.take(),
            expiry_ms: self.actors.data().expiry_ms(),
            clock_ms: self.actors.data().clock_ms(),
        })
    }
}

impl CacheKeys for EvictionRound {
    type Error = StorageError;

    fn page(&self, after: &[u8], count: usize) -> Result<Vec<WriteOrderEntry>, StorageError> {
        self.view.write_order_page(&self.table.id, self.index, after, count, self.expiry_ms)
    }

    fn read_ms(&self, key: &Key) -> u64 {
        self.usage.reads.read_ms(self.table.name.as_str(), key, self.clock_ms)
    }

    fn has_changed(&self, victim: &Victim) -> bool {
        self.view.has_rewritten(&self.table.id, victim)
    }
}

/// The write that evicts a key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EvictionMethod {
    Removal,
    /// The key expires early. A concurrent `PERSIST` can then keep it, but only the next sweep frees the disk.
    EarlyExpiry,
}

/// The part of a round that runs in the leader.
struct EvictionProcedure {
    /// The definition by which the victims were chosen.
    table: Arc<TableDefinition>,
    method: EvictionMethod,
    victims: Vec<Victim>,
    keys: Vec<Key>,
    /// The write of a lone victim. If that is large, the leader prepares it on another thread.
    drafted: Option<(Key, Operation)>,
}

impl EvictionProcedure {
    fn new(table: Arc<TableDefinition>, method: EvictionMethod, victims: Vec<Victim>) -> Self {
        let keys: Vec<_> = victims.iter().map(|victim| victim.key.clone()).collect();
        let may_be_large = keys.len() == 1 && method == EvictionMethod::Removal;
        let drafted = may_be_large.then(|| (keys[0].clone(), Operation::eviction()));
        Self { table, method, victims, keys, drafted }
    }
}

impl Procedure for EvictionProcedure {
    /// The victims that did not fit the change.
    type Output = Result<Vec<Victim>, RequestError>;

    fn keys(&self) -> &[Key] {
        &self.keys
    }

    fn needed_keys(&self) -> Needed {
        Needed::First(1)
    }

    fn keep_first_keys(&mut self, count: usize) {
        self.keys.truncate(count);
    }

    fn work(&self) -> Work {
        Work::of_cells(self.keys.len())
    }

    fn drafted_writes(&self) -> &[(Key, Operation)] {
        self.drafted.as_slice()
    }

    fn prepare(&mut self, _: &mut Prefetched) {}

    fn run(mut self, table: &mut LeaderTable<'_>) -> Self::Output {
        let policy = self.table.shape.schema.eviction;
        let latest = table.catalog().by_id(&self.table.id);
        if latest.is_none_or(|latest| latest.shape != self.table.shape) {
            return Ok(self.victims);
        }
        // The sweep may already have passed the announced time.
        let deadline = table.now_ms().max(table.catalog().expiry_times().announced_ms + 1);
        let early_expiry = Operation::early_expiry(deadline);
        let removal = Operation::eviction();
        let mut unreached = self.victims.split_off(self.keys.len());
        let mut evictions = Vec::with_capacity(self.victims.len());
        for victim in self.victims {
            let Some(state) = table.get(&victim.key)? else { continue };
            let size = state.key_size(0);
            if state.last_write_ms() == Some(victim.written_ms)
                && size.bytes_at(table.now_ms()) > 0
                && policy.allows(size)
            {
                let keeps_data = self.method == EvictionMethod::EarlyExpiry && size.exists;
                evictions.push((victim, if keeps_data { &early_expiry } else { &removal }));
            }
        }
        loop {
            let writes =
                evictions.iter().map(|(victim, write)| (victim.key.clone(), (*write).clone()));
            let can_split = evictions.len() > 1;
            match table.write(
                writes.collect(),
                can_split.then_some(TurnLimits::DEFAULT.slice),
                None,
            ) {
                Ok(ProcedureWrite::Done) => return Ok(unreached),
                Err(error) if !can_split || error.refusal().is_none() => return Err(error),
                // The elements of these collections are too many for one change.
                _ => unreached
                    .extend(evictions.drain(evictions.len() / 2..).map(|(victim, _)| victim)),
            }
        }
    }
}
