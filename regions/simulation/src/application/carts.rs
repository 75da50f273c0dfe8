//! Shoppers add numbers to carts, while an operator moves their table to a custom resolver and replaces that.
//!
//! ```text
//! last_write_wins ─▶ custom, version 1 ─▶ version 2 ─▶ regions agree ─▶ every number is in its cart
//! ```

use core::cell::RefCell;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::{join, join_all};
use serde_json::Value;
use tokio::time::sleep;
use tombolo_causality::VersionVector;
use tombolo_datatypes::{DataType, Operation};
use tombolo_protocol::ScanRange;
use tombolo_region::{Client, RequestError};
use tombolo_replication::leader::{Condition, TableCommand, TableOperation};
use tombolo_replication::request::{Guarantees, Item, ItemWrite, WriteOptions};
use tombolo_replication::{FunctionName, Key, Reconfiguration, Schema, Strategy, TableName};
use tombolo_resolvers::ResolverKind;

use super::{Application, json, values, write};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::engine::{PARTIAL, TOTAL, items};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::request::ClusterCommand;
use crate::survey::WorldSurvey;

const CARTS: &str = "carts";
/// The carts from this key on are deleted now and then, and their tombstones collected.
const DELETED_FROM: u64 = 2;
const KEYS: u64 = 4;

/// The source of the table's function, or `None` while it has none.
type Source = Option<Arc<str>>;

/// An answer with an item.
#[derive(Debug)]
struct ObservedItem {
    source: Source,
    version: VersionVector,
    values: Vec<Value>,
}

/// The state that the shoppers share.
pub(super) struct Carts<'a> {
    application: Application<'a>,
    /// The number of regions that must hold a write.
    w: usize,
    /// The acknowledged numbers in each cart that is never deleted.
    added: RefCell<BTreeMap<Key, BTreeSet<u64>>>,
    observations: RefCell<BTreeMap<Key, Vec<ObservedItem>>>,
}

impl<'a> Carts<'a> {
    pub(super) fn new(application: Application<'a>, w: usize) -> Self {
        Self { application, w, added: RefCell::default(), observations: RefCell::default() }
    }

    pub(super) async fn run_and_check(&self) -> Result<(), Violation> {
        let plan = &self.application.0.plan;
        let mut random = Random::new(plan.seed ^ 0xca27_5e75);
        let kind = (DataType::Register, ResolverKind::LastWriteWins);
        let settings = (Strategy::MultiLeader, Schema::default());
        self.application.define(CARTS, kind, settings, &mut random).await?;
        let shoppers = join_all((0..plan.regions).map(|it| self.shop(it, random.next_u64())));
        join(shoppers, self.operate(&mut random)).await.1?;
        let survey = self.application.0.wait_until_quiet().await?;
        self.check_members(&survey).await?;
        // Lost changes leave their dots to others, so one version may name two states.
        if survey.regions_with_losses == 0 && !survey.has_partial_streams {
            self.observations.borrow().values().try_for_each(|all| check_observations(all))?;
        }
        Ok(())
    }

    async fn operate(&self, random: &mut Random) -> Result<(), Violation> {
        let (Ok(name), Ok(function)) = (TableName::new(CARTS), FunctionName::new(CARTS)) else {
            unreachable!("a plain name")
        };
        let install = |source| ClusterCommand::Install(function.clone(), source);
        let schema = Arc::new(Schema { function: Some(function.clone()), ..Schema::default() });
        let change = Reconfiguration::Schema { schema, strategy: None, consistency: None };
        let operation = TableOperation::Reconfigure(Box::new(change));
        let moves = TableCommand { name, operation, condition: None, request: None };
        let run_ms = self.application.0.plan.run_ms;
        for (command, pause_ms_max) in [
            (install(TOTAL), run_ms / 3),
            (ClusterCommand::Table(moves), run_ms / 2),
            (install(PARTIAL), 0),
        ] {
            self.application.order(CARTS, &command, random).await?;
            sleep(Duration::from_millis(random.below(pause_ms_max))).await;
        }
        Ok(())
    }

    async fn shop(&self, region: RegionIndex, seed: u64) {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        while !workload.is_healed() {
            let key = random.below(KEYS);
            let found = self.observe(region, async move |client| {
                let key = short_key(&key.to_string());
                let guarantees = Guarantees::default();
                Ok(vec![client.get(CARTS, &key, None, guarantees).await?.item])
            });
            // A write on a version with conflicts would replace values that the shopper has not seen.
            let found = found.await.into_iter().flatten().find(|item| item.conflicts == 0);
            if let Some(item) = found {
                self.replace(region, key, &item, &mut random).await;
            }
            if random.one_in(3) {
                self.scan(random.index(workload.plan.regions)).await;
            }
            sleep(Duration::from_millis(1 + random.below(2 * workload.plan.think_ms))).await;
        }
    }

    /// Adds a number to the cart that `item` shows, or deletes it.
    async fn replace(&self, region: RegionIndex, key: u64, item: &Item, random: &mut Random) {
        let number = self.application.0.next_number();
        let mut numbers = numbers_in(item);
        numbers.insert(number);
        let operation = if key >= DELETED_FROM && random.one_in(2) {
            Operation::Delete
        } else {
            Operation::Put(json(&serde_json::json!({ "items": numbers }).to_string()))
        };
        let condition = match item.value {
            Some(_) => Condition::version(item.version.clone()),
            None => Condition::Absent,
        };
        let writes = [ItemWrite { condition: Some(condition), ..write(CARTS, key, operation) }];
        let timeout = Duration::from_secs(1);
        let guarantees = Guarantees { w: Some(self.w), timeout, ..Guarantees::default() };
        let written = self.observe(region, async move |client| {
            let options = WriteOptions { guarantees, ..WriteOptions::default() };
            let written = client.write(&writes, &options).await?;
            // The answer omits a value that is the written one.
            Ok(written
                .items
                .into_iter()
                .map(|it| it.item)
                .filter(|it| it.value.is_some())
                .collect())
        });
        if written.await.is_some() && key < DELETED_FROM {
            self.added.borrow_mut().entry(item.id.key.clone()).or_default().insert(number);
        }
    }

    async fn scan(&self, region: RegionIndex) -> Option<Vec<Item>> {
        let scan = self.observe(region, async move |client| {
            let range = ScanRange { limit: 100, ..ScanRange::default() };
            Ok(client.scan(CARTS, &range, Guarantees::default()).await?.items)
        });
        scan.await
    }

    /// Makes a call, and records its items unless the table's function has changed meanwhile.
    async fn observe(
        &self,
        region: RegionIndex,
        call: impl AsyncFn(&mut Client<'_>) -> Result<Vec<Item>, RequestError> + Send + Sync + 'static,
    ) -> Option<Vec<Item>> {
        let answer = self.application.call(region, async move |client| {
            let before = source(client).await?;
            let found = call(client).await?;
            let after = source(client).await;
            Ok((after.ok().filter(|after| *after == before), found))
        });
        let (source, found) = answer.await?.ok()?;
        for (source, item) in found.iter().filter_map(|item| Some((source.clone()?, item))) {
            let observation =
                ObservedItem { source, version: item.version.clone(), values: values(item) };
            match &observation.values[..] {
                [one] if one.get("source").is_some() => {
                    self.application.0.record_path(PathKind::Resolved);
                }
                [_, _, ..] => self.application.0.record_path(PathKind::LeftUnresolved),
                _ => {}
            }
            self.observations
                .borrow_mut()
                .entry(item.id.key.clone())
                .or_default()
                .push(observation);
        }
        Some(found)
    }

    /// Checks that all members show the same carts, with every acknowledged number.
    async fn check_members(&self, survey: &WorldSurvey) -> Result<(), Violation> {
        let mut shown = Vec::new();
        for region in &survey.members {
            loop {
                if let Some(found) = self.scan(*region).await {
                    break shown.push(found);
                }
                self.application.0.wait_to_retry(CARTS, *region).await?;
            }
        }
        let contents = |found: &Vec<Item>| found.iter().map(values).collect::<Vec<_>>();
        let contents: Vec<_> = shown.iter().map(contents).collect();
        if contents.windows(2).any(|pair| pair[0] != pair[1]) {
            return Err(Invariant::Resolved.violated(format!("the members show {contents:?}")));
        }
        if survey.regions_with_losses >= self.w || survey.has_partial_streams {
            return Ok(());
        }
        for (key, added) in self.added.borrow().iter() {
            let cart = shown.iter().flatten().find(|item| item.id.key == *key);
            let lost = added - &cart.map(numbers_in).unwrap_or_default();
            if !lost.is_empty() {
                return Err(Invariant::I1.violated(format!("cart {key:?} lacks {lost:?}")));
            }
        }
        Ok(())
    }
}

async fn source(client: &mut Client<'_>) -> Result<Source, RequestError> {
    let view = client.view(Some(CARTS), None, Guarantees::default()).await?;
    let table = view.catalog().by_name(CARTS);
    Ok(table.and_then(|it| view.catalog().function_of(it)).map(|it| Arc::clone(&it.source)))
}

fn numbers_in(item: &Item) -> BTreeSet<u64> {
    values(item).iter().flat_map(items).collect()
}

/// Checks that one version of a cart under one function has one value, which that function has made.
fn check_observations(all: &[ObservedItem]) -> Result<(), Violation> {
    for (at, one) in all.iter().enumerate() {
        let source = one.source.as_deref();
        let is_right = match &one.values[..] {
            [value] => value.get("source").is_none_or(|made_by| made_by.as_str() == source),
            values => values.is_empty() || source == Some(PARTIAL),
        };
        let same = all[..at].iter().find(|it| it.source == one.source && it.version == one.version);
        let other = same.filter(|other| other.values != one.values);
        if !is_right || other.is_some() {
            return Err(Invariant::Resolved.violated(format!("{one:?} is seen after {other:?}")));
        }
    }
    Ok(())
}
