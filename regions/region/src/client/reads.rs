//! Items that are read one by one may show part of a transaction: the order, but not yet its payment.
//!
//! A view holds whole changes. So a read of many items takes them all from one view, which meets the level of each
//! of their tables. The tables that it reads at `strong` must have one home region, which then answers for all items.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::host::permits::run_blocking;
use tombolo_actors::{RequestError, SubmitError};
use tombolo_causality::VersionVector;
use tombolo_memory::Meter;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::access::Scope;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::read_level::ReadSource;
use tombolo_replication::request::{Guarantees, Item, ItemValue};
use tombolo_replication::{ItemKey, Key, TableDefinition, TableId};
use tombolo_storage::View;

use super::call::{ClientCall, Routing, Served};
use super::folds::{ALL_ITEMS, Renderings};
use super::session::Freshness;
use super::{Client, check_entry_count, find_table};
use crate::folding::in_time;
use crate::rendering::{Rendering, rendering_bytes};

/// The most bytes of values that one read returns, unless it has only one value.
const READ_BYTES_MAX: usize = 16 << 20;

const SEVERAL_HOMES: &str = "the tables of a `strong` read must have the same home region";

/// The regions that must vouch for a read of several tables.
#[derive(Default)]
struct ReadPlan {
    /// All tables, each once.
    tables: Vec<Arc<TableDefinition>>,
    /// The tables that are read at `strong`.
    at_home: Vec<TableId>,
    /// The largest read quorum of any table.
    r: Option<usize>,
}

/// The items of a read, as the view holds them.
struct StoredItems {
    items: Vec<Item>,
    renderings: Renderings,
    /// The changes that have touched them. Those include deletions, so that a session never sees an item reappear.
    changes: VersionVector,
}

impl Client<'_> {
    /// Reads items of any tables from one view, in the order of `reads`. A missing item has no value.
    pub async fn read_many(
        &mut self,
        reads: &[(String, Key)],
        guarantees: Guarantees,
    ) -> Result<Vec<Item>, RequestError> {
        self.metered(READ_BYTES_MAX, async |client| client.try_read_many(reads, guarantees).await)
            .await
    }

    async fn try_read_many(
        &mut self,
        reads: &[(String, Key)],
        guarantees: Guarantees,
    ) -> Result<Vec<Item>, RequestError> {
        check_entry_count(reads.len())?;
        let grants = self.grants()?;
        for (index, (table, key)) in reads.iter().enumerate() {
            let granted = grants.check(Scope::Read, table, key.as_str());
            granted.map_err(|denial| RequestError::from(denial).at_entry(index))?;
        }
        let typed = || ItemRequest::ReadMany { reads: reads.to_vec(), guarantees };
        let view = match self.call(guarantees, Some(&typed))?.read_tables(reads).await? {
            Served::Here(view) => view,
            Served::Elsewhere(reply) => {
                return self.receive(reply, |response| match response {
                    ItemResponse::Items(items) if items.len() == reads.len() => Some(items),
                    _ => None,
                });
            }
        };
        self.check_caught_up()?;
        let permit = self.region.0.scan_permits.acquire().await?;
        let reads = reads.to_vec();
        let now_ms = self.context.expiry_ms(self.region);
        let meter = self.meter();
        let StoredItems { mut items, renderings, changes } =
            run_blocking(permit, move || read_items(&view, reads, now_ms, &meter)).await??;
        self.context.session.record_read(&changes);
        let resolved =
            renderings.resolve(self, items.iter_mut().enumerate(), ALL_ITEMS, READ_BYTES_MAX);
        if let Some(index) = in_time(resolved).await? {
            return Err(RequestError::ReadTooLarge { bytes_max: READ_BYTES_MAX }.at_entry(index));
        }
        Ok(items)
    }
}

impl ClientCall<'_> {
    /// Finds the view that answers `reads`.
    async fn read_tables(
        &mut self,
        reads: &[(String, Key)],
    ) -> Result<Served<Arc<View>>, RequestError> {
        let view = self.region.data().view();
        if reads.iter().any(|(name, _)| view.catalog().by_name(name).is_none())
            && let Some(reply) = self.await_definitions(None).await?
        {
            return Ok(Served::Elsewhere(reply));
        }
        drop(view);
        let deadline = Instant::now() + self.guarantees.timeout;
        loop {
            let plan = self.plan(reads)?;
            let mut home_tables = None;
            if !plan.at_home.is_empty() {
                match self.find_home(&plan.at_home, deadline).await? {
                    Routing::Here(tables) => home_tables = Some(tables),
                    Routing::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
                    Routing::Rerouted => continue,
                }
            }
            for table in &plan.tables {
                let freshness = self.freshness_of_read(Some(table), None);
                let freshness = Freshness { is_local_only: home_tables.is_some(), ..freshness };
                if let Some(reply) = self.satisfy(freshness).await? {
                    return Ok(Served::Elsewhere(reply));
                }
            }
            if let Some(r) = plan.r {
                self.read_quorum(None, r, deadline).await?;
            }
            let Some(tables) = home_tables else {
                return Ok(Served::Here(self.region.data().view()));
            };
            self.context.is_decided_globally = true;
            let _permit = self.wait_permit()?;
            if let Some(view) = self.strong_view(&tables, None, deadline).await? {
                return Ok(Served::Here(view));
            }
        }
    }

    fn plan(&mut self, reads: &[(String, Key)]) -> Result<ReadPlan, RequestError> {
        let mut plan = ReadPlan::default();
        let mut first_home = None;
        let mut entry_of_other_home = None;
        for (index, table) in tables(&self.region.data().view(), reads)? {
            let source = self.source(Some(&table));
            if source != ReadSource::Any {
                self.region.health().require_links()?;
            }
            match source {
                ReadSource::Home => {
                    let Some(home) = table.shape.strategy.home() else {
                        let refusal = SubmitError::Refused(WriteRefusal::NoHome);
                        return Err(RequestError::from(refusal).at_entry(index));
                    };
                    if home != *first_home.get_or_insert(home) {
                        entry_of_other_home.get_or_insert(index);
                    }
                    plan.at_home.push(table.id);
                }
                ReadSource::Quorum(r) => plan.r = plan.r.max(Some(r)),
                ReadSource::Any => {}
            }
            plan.tables.push(table);
        }
        match entry_of_other_home {
            Some(index) => Err(RequestError::Unsupported(SEVERAL_HOMES).at_entry(index)),
            None => Ok(plan),
        }
    }
}

/// Returns the tables of `reads`, each once, with the place of its first entry.
fn tables(
    view: &View,
    reads: &[(String, Key)],
) -> Result<Vec<(usize, Arc<TableDefinition>)>, RequestError> {
    let mut seen = BTreeSet::new();
    let mut tables = Vec::new();
    for (index, (name, _)) in reads.iter().enumerate() {
        if !seen.insert(name) {
            continue;
        }
        let table = find_table(view, name).map_err(|error| error.at_entry(index))?;
        tables.push((index, Arc::clone(table)));
    }
    Ok(tables)
}

/// Reads the items from `view`. It may block.
fn read_items(
    view: &View,
    reads: Vec<(String, Key)>,
    now_ms: u64,
    meter: &Meter,
) -> Result<StoredItems, RequestError> {
    let mut items: Vec<Item> = Vec::with_capacity(reads.len());
    let mut changes = VersionVector::new();
    let mut bytes = 0;
    let mut renderings = Renderings::default();
    let wanted =
        reads.iter().filter_map(|(name, key)| Some((&view.catalog().by_name(name)?.id, key)));
    if let Some(fetch) = view.missing(wanted) {
        fetch.run()?;
    }
    // The first entry of each item, and its rendering. Later entries copy them.
    let mut firsts: BTreeMap<ItemKey, (usize, Option<Rendering>)> = BTreeMap::new();
    for (index, (name, key)) in reads.into_iter().enumerate() {
        let table = find_table(view, &name).map_err(|error| error.at_entry(index))?;
        let id = ItemKey { table: table.id, key };
        let (item, rendering) = if let Some((first, rendering)) = firsts.get(&id) {
            (items[*first].clone(), rendering.clone())
        } else if let Some(state) = view.get(&id)? {
            changes.join(state.context());
            meter.fit(rendering_bytes(&state))?;
            let item = Item::at(id.clone(), &state, table.shape.resolver, now_ms);
            let rendering = Rendering::of(view.catalog(), table, &item, &state);
            firsts.insert(id, (index, rendering.clone()));
            (item, rendering)
        } else {
            (Item::absent(id), None)
        };
        let added = item.value.as_ref().map_or(0, ItemValue::bytes)
            + rendering.as_ref().map_or(0, Rendering::bytes);
        if bytes > 0 && added > 0 && bytes + added > READ_BYTES_MAX {
            return Err(RequestError::ReadTooLarge { bytes_max: READ_BYTES_MAX }.at_entry(index));
        }
        meter.add(added)?;
        bytes += added;
        renderings.add(index, rendering);
        items.push(item);
    }
    Ok(StoredItems { items, renderings, changes })
}
