//! A read of many items takes them all from one view, which meets the level of each of their tables.
//!
//! A view holds whole changes, so the read never shows part of a transaction. The tables that it reads at
//! `strong` must have one home region, which then answers for all items.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::VersionVector;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::access::Scope;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::read_level::ReadSource;
use tombolo_replication::request::{Guarantees, Item, ItemValue};
use tombolo_replication::{ItemKey, Key, TableDefinition};
use tombolo_storage::{Fetch, View};

use super::call::{Call, Routing, Served};
use super::folds::Folds;
use super::session::Demand;
use super::{Client, check_entry_count, find_table};
use crate::error::{RequestError, SubmitError};
use crate::folding::in_time;
use crate::host::permits::run_blocking;
use crate::rendering::Rendering;

/// The most bytes of values that one read returns, unless it has only one value.
const READ_BYTES_MAX: usize = 16 << 20;

const SEVERAL_HOMES: &str = "the tables of a `strong` read must have the same home region";

impl Client<'_> {
    /// Reads items of any tables from one view, in the order of `reads`. A missing item has no value.
    pub async fn read_many(
        &mut self,
        reads: &[(String, Key)],
        guarantees: Guarantees,
    ) -> Result<Vec<Item>, RequestError> {
        check_entry_count(reads.len())?;
        let grant = self.grant()?;
        for (index, (table, key)) in reads.iter().enumerate() {
            let granted = grant.check(Scope::Read, table, key.as_str());
            granted.map_err(|denial| RequestError::from(denial).at_entry(index))?;
        }
        let typed = || ItemRequest::ReadMany { reads: reads.to_vec(), guarantees };
        let view = match self.call(guarantees, Some(&typed))?.read_tables(reads).await? {
            Served::Here(view) => view,
            Served::Elsewhere(reply) => {
                return self.receive(reply, |it| match it {
                    ItemResponse::Items(items) if items.len() == reads.len() => Some(items),
                    _ => None,
                });
            }
        };
        self.check_caught_up()?;
        let permit = self.region.0.scan_permits.acquire().await?;
        let reads = reads.to_vec();
        let now_ms = self.context.expiry_ms(self.region);
        let (mut items, folds, read) =
            run_blocking(permit, move || items(&view, reads, now_ms)).await??;
        self.context.session.record_read(&read);
        let resolved =
            folds.resolve(self.region, items.iter_mut().enumerate(), usize::MAX, READ_BYTES_MAX);
        if let Some(index) = in_time(resolved).await? {
            return Err(RequestError::ReadTooLarge { bytes_max: READ_BYTES_MAX }.at_entry(index));
        }
        Ok(items)
    }
}

impl Call<'_> {
    /// Finds the view that answers `reads`.
    async fn read_tables(
        &mut self,
        reads: &[(String, Key)],
    ) -> Result<Served<Arc<View>>, RequestError> {
        let view = self.region.view();
        if reads.iter().any(|(name, _)| view.catalog().by_name(name).is_none())
            && let Some(reply) = self.await_definitions(None).await?
        {
            return Ok(Served::Elsewhere(reply));
        }
        drop(view);
        let deadline = Instant::now() + self.guarantees.timeout;
        loop {
            let mut strong = Vec::new();
            let mut r = None;
            let mut levels = Vec::new();
            for (index, table) in tables(&self.region.view(), reads)? {
                let (level, source) = self.source(Some(&table));
                if source != ReadSource::Any {
                    self.region.require_links()?;
                }
                match source {
                    ReadSource::Home if table.shape.strategy.home().is_none() => {
                        let refusal = SubmitError::Refused(WriteRefusal::NoHome);
                        return Err(RequestError::from(refusal).at_entry(index));
                    }
                    ReadSource::Home => strong.push((index, Arc::clone(&table))),
                    ReadSource::Quorum(needed) => r = r.max(Some(needed)),
                    ReadSource::Any => {}
                }
                levels.push((table, level));
            }
            let mut homed = None;
            if let Some((_, first)) = strong.first() {
                let home = first.shape.strategy.home();
                let other = strong.iter().find(|(_, it)| it.shape.strategy.home() != home);
                if let Some((index, _)) = other {
                    return Err(RequestError::Unsupported(SEVERAL_HOMES).at_entry(*index));
                }
                let ids: Vec<_> = strong.iter().map(|(_, table)| table.id).collect();
                match self.find_home(&ids, deadline).await? {
                    Routing::Here(tables) => homed = Some(tables),
                    Routing::Rerouted => continue,
                    Routing::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
                }
            }
            for (table, level) in &levels {
                let demand = self.demand_of_read(Some(table), *level, None);
                let demand = Demand { is_pinned: homed.is_some(), ..demand };
                if let Some(reply) = self.satisfy(demand).await? {
                    return Ok(Served::Elsewhere(reply));
                }
            }
            if let Some(r) = r {
                self.read_quorum(None, r, deadline).await?;
            }
            let Some(tables) = homed else { return Ok(Served::Here(self.region.view())) };
            self.client.is_decided_globally = true;
            let _permit = self.wait_permit()?;
            if let Some(view) = self.strong_view(&tables, None, deadline).await? {
                return Ok(Served::Here(view));
            }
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
    for (index, (name, _)) in reads.iter().enumerate().filter(|(_, (name, _))| seen.insert(name)) {
        let table = find_table(view, name).map_err(|error| error.at_entry(index))?;
        tables.push((index, Arc::clone(table)));
    }
    Ok(tables)
}

/// Returns the items, their folds, and the changes that have touched them. Those include deletions, so that a session never
/// sees an item reappear.
fn items(
    view: &View,
    reads: Vec<(String, Key)>,
    now_ms: u64,
) -> Result<(Vec<Item>, Folds, VersionVector), RequestError> {
    let mut items = Vec::with_capacity(reads.len());
    let mut read = VersionVector::new();
    let mut bytes = 0;
    let mut folds = Folds::default();
    let wanted =
        reads.iter().filter_map(|(name, key)| Some((&view.catalog().by_name(name)?.id, key)));
    view.missing(wanted).map_or(Ok(()), Fetch::run)?;
    for (index, (name, key)) in reads.into_iter().enumerate() {
        let table = find_table(view, &name).map_err(|error| error.at_entry(index))?;
        let id = ItemKey { table: table.id, key };
        let Some(state) = view.get(&id)? else {
            items.push(Item::absent(id));
            continue;
        };
        read.join(state.context());
        let item = Item::at(id, &state, table.shape.resolver, now_ms);
        let fold = Rendering::of(view.catalog(), table, &item, &state);
        let added = item.value.as_ref().map_or(0, ItemValue::bytes)
            + fold.as_ref().map_or(0, Rendering::bytes);
        if bytes > 0 && added > 0 && bytes + added > READ_BYTES_MAX {
            return Err(RequestError::ReadTooLarge { bytes_max: READ_BYTES_MAX }.at_entry(index));
        }
        bytes += added;
        folds.add(index, fold);
        items.push(item);
    }
    Ok((items, folds, read))
}
