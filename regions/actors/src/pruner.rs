//! The pruner finds the idle items whose conflicts have expired, and has the leader [prune](Pruning) them.
//!
//! A table's home prunes it. The first member that can do so prunes all other tables. Regions that are cut apart
//! may both prune an item, which costs a change and does no harm.
//!
//! A pass reads a table's index of contested items, because an index by age would cost every conflicting write.
//! The tables take turns, a page at a time, so a large one delays no other. Progress is not stored: after a restart,
//! a new pass finds what is left.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_causality::{CollectFew as _, RegionId, VersionVector};
use tombolo_datatypes::Work;
use tombolo_replication::leader::{ExpiredConflicts, Pruning, TurnLimits};
use tombolo_replication::{ItemKey, TableDefinition, TableId};
use tombolo_storage::{StorageError, View, with_causes};

use crate::boot::actors::Actors;
use crate::error::{Impairment, SubmitError};
use crate::host::reads::read_view;
use crate::host::watch;
use crate::leader::Prune;

/// The contested items of one page, which is one change.
const PAGE_ITEMS: usize = 1_000;

/// A page ends once its items have this size. The size bounds its time, and the change's entries in the feed.
const PAGE_STATE_BYTES: usize = 4 << 20;

/// The pause between the pages of a table. It leaves the thread and the leader to other work.
const PAGE_PAUSE: Duration = Duration::from_millis(10);

/// The most passes over a table within its retention. Each reads the conflicts that are too young again.
const PASSES_PER_RETENTION: u32 = 4;

/// The longest time that a due pass waits.
const PASS_DELAY: Duration = Duration::from_hours(1);

/// The time for which a disconnected member keeps its turn. It covers a restart of either region.
const TAKEOVER_MS: u64 = 5_000;

/// Starts the pruner.
pub(crate) fn start(actors: &Arc<Actors>) {
    let pruned = Arc::downgrade(actors);
    let rounds = actors.expired_conflicts.clone();
    actors.threads.background.run(move || Pruner::default().run(pruned, rounds));
}

#[derive(Debug, Default)]
struct Pruner {
    passes: BTreeMap<TableId, PruningPass>,
}

/// The latest pass over a table.
#[derive(Debug)]
struct PruningPass {
    began: Instant,
    /// The expired changes at its beginning. Until there are more, another pass would find nothing.
    expired: VersionVector,
    /// True if it has left an item for later.
    has_skipped: bool,
    is_running: bool,
    /// The first item of its next page, if that is not the table's first.
    next: Option<ItemKey>,
}

#[derive(Debug, Default)]
struct PruningPage {
    prunings: Vec<Pruning>,
    next: Option<ItemKey>,
}

impl Pruner {
    async fn run(
        mut self,
        actors: Weak<Actors>,
        mut rounds: watch::Receiver<Arc<ExpiredConflicts>>,
    ) {
        loop {
            let expired = Arc::clone(&rounds.borrow_and_update());
            let has_more = match actors.upgrade() {
                Some(actors) => self.step(&actors, &expired).await,
                None => return,
            };
            if has_more {
                sleep(PAGE_PAUSE).await;
            } else if rounds.changed().await.is_err() {
                return;
            }
        }
    }

    /// Prunes one page of each table whose pass is due or running. Returns true if one can go on at once.
    async fn step(&mut self, actors: &Actors, expired: &ExpiredConflicts) -> bool {
        let tables = tables_to_prune(actors);
        self.passes.retain(|id, _| tables.contains_key(id));
        let mut has_more = false;
        for table in tables.values() {
            let expired = expired.of(&table.shape);
            let own = table.shape.schema.conflict_retention_s.map(Duration::from_secs);
            let retention = own.unwrap_or(actors.settings().items.conflict_retention);
            let is_due = self.passes.get(&table.id).is_none_or(|it| it.is_due(expired, retention));
            if is_due && !expired.is_empty() {
                self.passes.insert(table.id, PruningPass::new(expired));
            }
            let Some(pass) = self.passes.get_mut(&table.id).filter(|pass| pass.is_running) else {
                continue;
            };
            match pass.advance(actors, table, expired).await {
                Ok(()) => has_more |= pass.is_running,
                Err(error) => {
                    let table = table.name.as_str();
                    tracing::debug!(%error, table, "cannot prune conflicts; retrying");
                }
            }
        }
        has_more
    }
}

impl PruningPass {
    fn new(expired: &VersionVector) -> Self {
        let expired = expired.clone();
        Self { began: Instant::now(), expired, has_skipped: false, is_running: true, next: None }
    }

    /// Returns true if it is time for the next pass.
    fn is_due(&self, expired: &VersionVector, retention: Duration) -> bool {
        !self.is_running
            && (self.has_skipped || self.expired != *expired)
            && self.began.elapsed() >= (retention / PASSES_PER_RETENTION).min(PASS_DELAY)
    }

    /// Prunes the next page. If the leader refuses, that page stays the next one.
    async fn advance(
        &mut self,
        actors: &Actors,
        table: &Arc<TableDefinition>,
        expired: &VersionVector,
    ) -> Result<(), SubmitError> {
        let mut page = match read_page(actors, table, self.next.clone(), expired).await {
            Ok(page) => page,
            Err(error) => {
                // A stop closes the state before it ends this task.
                if actors.health().impairment() != Some(Impairment::Stopping) {
                    let error = with_causes(&error);
                    let table = table.name.as_str();
                    tracing::warn!(error, table, "cannot read conflicts to prune; they are kept");
                }
                self.has_skipped = true;
                PruningPage::default()
            }
        };
        if table.shape.strategy.home().is_none() && !reaches_all_members(actors) {
            self.has_skipped |= page.prunings.iter().any(Pruning::needs_all_members);
            page.prunings.retain(|pruning| !pruning.needs_all_members());
        }
        if !page.prunings.is_empty() {
            let conflicts = prune(actors, table, page.prunings).await?;
            actors.metrics().conflicts_pruned.inc_by(conflicts as u64);
        }
        self.is_running = page.next.is_some();
        self.next = page.next;
        Ok(())
    }
}

/// Plans one change for the contested items of `table`, beginning at `from`.
fn plan_page(
    view: &View,
    table: &Arc<TableDefinition>,
    from: Option<&ItemKey>,
    expired: &VersionVector,
    now_ms: u64,
) -> Result<PruningPage, StorageError> {
    let mut prunings = Vec::new();
    let mut state_bytes = 0;
    let mut change_bytes = 0;
    let mut work = Work::NONE;
    for (nth, contested) in view.contested(Some(table), from)?.enumerate() {
        let contested = contested?;
        if nth == PAGE_ITEMS || state_bytes >= PAGE_STATE_BYTES {
            return Ok(PruningPage { prunings, next: Some(contested.item) });
        }
        let Some(state) = &contested.state else { continue };
        state_bytes += state.footprint().bytes;
        let planned = Pruning::plan(view.catalog(), &contested.item, state, expired, now_ms);
        let Some(pruning) = planned else { continue };
        change_bytes += pruning.bytes();
        work += pruning.work();
        let is_full = change_bytes > Pruning::BYTES_MAX || work > TurnLimits::DEFAULT.turn;
        if is_full && !prunings.is_empty() {
            return Ok(PruningPage { prunings, next: Some(contested.item) });
        }
        prunings.push(pruning);
    }
    Ok(PruningPage { prunings, next: None })
}

/// Returns the tables that this region prunes now.
fn tables_to_prune(actors: &Actors) -> BTreeMap<TableId, Arc<TableDefinition>> {
    if actors.health().is_catching_up() || !actors.cluster().is_member() {
        return BTreeMap::new();
    }
    let members = actors.cluster().members();
    let mut regions = members.members().iter().map(|member| member.region);
    let first = regions.find(|region| may_prune(actors, *region));
    let is_ours = |table: &TableDefinition| match table.shape.strategy.home() {
        Some(_) => actors.cluster().homes().serves(table),
        None => first == Some(actors.name()),
    };
    let view = actors.data().view();
    let tables = view.catalog().iter();
    let tables = tables.filter(|table| Pruning::covers(&table.shape) && is_ours(table));
    tables.map(|table| (table.id, Arc::clone(table))).collect_few()
}

/// Returns false if `member` is away, or cannot write.
fn may_prune(actors: &Actors, member: RegionId) -> bool {
    let link = actors.links.get(&member);
    let disconnected_ms = link.and_then(|link| link.health().disconnected_ms());
    let is_expected = disconnected_ms.is_some_and(|away_ms| away_ms < TAKEOVER_MS);
    (is_expected || actors.replicas.is_usable(member)) && !actors.replicas.refuses_writes(member)
}

fn reaches_all_members(actors: &Actors) -> bool {
    let members = actors.cluster().members();
    members.members().iter().all(|member| actors.replicas.is_usable(member.region))
}

async fn read_page(
    actors: &Actors,
    table: &Arc<TableDefinition>,
    from: Option<ItemKey>,
    expired: &VersionVector,
) -> Result<PruningPage, StorageError> {
    let table = Arc::clone(table);
    let expired = expired.clone();
    let now_ms = actors.data().expiry_ms();
    read_view(actors.data().view(), move |view| {
        plan_page(view, &table, from.as_ref(), &expired, now_ms)
    })
    .await
}

/// Commits `prunings`, and returns the number of conflicts that have ended.
async fn prune(
    actors: &Actors,
    table: &TableDefinition,
    prunings: Vec<Pruning>,
) -> Result<usize, SubmitError> {
    let commit_point = table.shape.strategy.home().map(|_| actors.peers().commit_point(table));
    let items = prunings.iter().map(Pruning::item);
    let prefetched = actors.data().prefetch_items(&mut items.map(|item| (&item.table, &item.key)));
    let clock_ms = actors.data().clock_ms();
    let enqueued = actors.data().enqueue(|_, reply| Prune {
        prunings,
        commit_point,
        clock_ms,
        prefetched,
        reply,
    });
    enqueued?.await.unwrap_or(Err(SubmitError::Unknown))
}
