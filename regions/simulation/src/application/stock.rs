//! Buyers and restockers adjust bounded counters in all regions. Merchants create and delete them.
//!
//! ```text
//! define ─▶ calls, through faults ─▶ regions agree ─▶ check the history ─▶ one region sells the rest
//! ```
//!
//! Each creation has a floor of its own, so an answer names the creation that it belongs to.

#![expect(clippy::result_large_err, reason = "an entry's failure is no larger than its item")]

mod closing;
mod history;

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::iter::zip;

use futures_util::future::{join, join_all};
use tokio::time::sleep;
use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::request::{ErrorCode, Failure, Guarantees, Item, ItemWrite, WriteOptions};
use tombolo_replication::{Quorum, Schema, Strategy};
use tombolo_resolvers::ResolverKind;

use self::history::{StockAction, StockCall, StockHistory, StockOutcome};
use super::{Application, CallResult, json, values, write};
use crate::Random;
use crate::api::span;
use crate::coverage::PathKind;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::strategies::CLIENT;

/// The bounded counters.
pub(crate) const STOCK: &str = "stock";
/// The registers that a checkout writes.
const ORDERS: &str = "orders";
/// The number of counters.
pub(crate) const KEYS: u64 = 3;
/// The only counter that is deleted.
const SEASONAL: u64 = KEYS - 1;
/// The least distance between two floors. No stock comes near it, so a value shows its floor.
const FLOOR_STEP: i64 = 1_000_000;

/// The results of a call's entries.
type Results = Vec<Result<Item, Failure>>;

/// The way in which a call sends its writes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CallForm {
    Single,
    /// A transaction that also writes an order.
    Checkout,
    Batch,
}

/// The state that the clients of a stock world share.
pub(super) struct Shop<'a> {
    application: Application<'a>,
    /// The number of regions that must hold a write.
    w: usize,
    /// The number of regions, with added and removed ones.
    regions: Cell<usize>,
    history: RefCell<StockHistory>,
}

impl<'a> Shop<'a> {
    pub(super) fn new(application: Application<'a>, w: usize) -> Self {
        let regions = Cell::new(application.0.plan.regions);
        Self { application, w, regions, history: RefCell::default() }
    }

    pub(super) async fn run_and_check(&self) -> Result<(), Violation> {
        let plan = &self.application.0.plan;
        let mut random = Random::new(plan.seed ^ 0x570c_4ed0);
        self.define(&mut random).await?;
        // Without restocking the counters run out early, and with much of it they never do.
        let restock_max = random.pick([1, 10, 30]);
        let count = plan.regions * plan.clients_per_region;
        let clients = (0..count).map(|nth| self.client(nth, restock_max, random.next_u64()));
        join(join_all(clients), self.count_regions()).await;
        self.close(&mut random).await
    }

    async fn define(&self, random: &mut Random) -> Result<(), Violation> {
        let n = self.application.0.plan.regions;
        let quorum =
            Quorum { n, w: 2, r: n - 1, is_ordered: true, preset: None, is_changing: false };
        let strategy = if self.w > 1 && random.one_in(3) {
            Strategy::Quorum(quorum)
        } else {
            Strategy::MultiLeader
        };
        for (table, data_type) in [(STOCK, DataType::BoundedCounter), (ORDERS, DataType::Register)]
        {
            let kind = (data_type, ResolverKind::for_type(data_type)[0]);
            self.application.define(table, kind, (strategy, Schema::default()), random).await?;
        }
        Ok(())
    }

    /// Lets the clients find added regions.
    async fn count_regions(&self) {
        while !self.application.0.is_healed() {
            self.regions.set(self.application.0.survey().await.regions);
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Races the other clients for a creation, and then makes calls until the world heals.
    async fn client(&self, nth: usize, restock_max: u64, seed: u64) {
        let plan = &self.application.0.plan;
        let mut random = Random::new(seed);
        let mut region = nth % plan.regions;
        self.create(region, random.below(KEYS), &mut random).await;
        while !self.application.0.is_healed() {
            if random.one_in(plan.moves_one_in) {
                region = random.index(self.regions.get());
            }
            let key = random.below(KEYS);
            let mut sale = || StockAction::Adjust(-random.pick([1, 1, 1, 2, 3, 12]));
            let first = (key, sale());
            let second = ((key + 1) % KEYS, sale());
            let restock = (key, StockAction::Adjust(1 + random.below(restock_max).cast_signed()));
            let (form, actions) = match random.below(32) {
                0 => (CallForm::Single, vec![(SEASONAL, StockAction::Delete)]),
                1..5 => (CallForm::Single, vec![restock]),
                5 => (CallForm::Batch, vec![restock, second]),
                6 => (CallForm::Checkout, vec![restock, second]),
                7..10 => (CallForm::Batch, vec![first, second]),
                10..13 => (CallForm::Checkout, vec![first, second]),
                13..17 => (CallForm::Checkout, vec![first]),
                _ => (CallForm::Single, vec![first]),
            };
            let timeout = Duration::from_millis(random.pick([300, 1_000, 3_000]));
            let guarantees = Guarantees { w: Some(self.w), timeout, ..Guarantees::default() };
            let replies = self.send(region, form, &actions, guarantees).await;
            if replies[0] == StockOutcome::Refused(ErrorCode::NoSuchItem) || random.one_in(50) {
                self.create(region, actions[0].0, &mut random).await;
            }
            sleep(Duration::from_millis(1 + random.below(plan.think_ms))).await;
        }
    }

    async fn create(&self, region: RegionIndex, key: u64, random: &mut Random) {
        let floor =
            self.application.0.next_number().cast_signed() * random.pick([-FLOOR_STEP, FLOOR_STEP]);
        let action = StockAction::Create { floor, stock: random.pick([0, 7, 40, 100]) };
        self.send(region, CallForm::Single, &[(key, action)], Guarantees::default()).await;
    }

    /// Sends actions on distinct keys, and records their replies.
    async fn send(
        &self,
        region: RegionIndex,
        form: CallForm,
        actions: &[(u64, StockAction)],
        guarantees: Guarantees,
    ) -> Vec<StockOutcome> {
        let workload = self.application.0;
        let number = workload.next_number();
        let stock = actions.iter().map(|(key, action)| write(STOCK, *key, action.operation()));
        let order = write(ORDERS, KEYS + number, Operation::Put(json("true")));
        let writes: Vec<_> = stock.chain((form == CallForm::Checkout).then_some(order)).collect();
        let options = WriteOptions {
            guarantees,
            span: Some(span(CLIENT, number)),
            ..WriteOptions::default()
        };
        let answer = self.call(region, form, writes, options).await;
        let replies: Vec<_> =
            zip(0.., actions).map(|(at, it)| reply(answer.as_ref(), at, it.1)).collect();
        let ended = workload.next_number();
        for ((key, action), reply) in zip(actions.iter().copied(), replies.iter().copied()) {
            let entry = StockCall { number, ended, key, action, reply };
            workload.log(format!("region {region} answers {entry:?}"));
            if let Some(path) = path_of(&entry, form) {
                workload.record_path(path);
            }
            self.history.borrow_mut().record(entry);
        }
        replies
    }

    async fn call(
        &self,
        region: RegionIndex,
        form: CallForm,
        writes: Vec<ItemWrite>,
        options: WriteOptions,
    ) -> CallResult<Results> {
        let call = self.application.call(region, async move |client| {
            let results = match form {
                CallForm::Single => {
                    client.write(&writes, &options).await?.items.into_iter().map(Ok).collect()
                }
                CallForm::Checkout => {
                    client.transact(&writes, &options).await?.items.into_iter().map(Ok).collect()
                }
                CallForm::Batch => client.batch(&writes, &options).await?,
            };
            Ok(results.into_iter().map(|result| result.map(|written| written.item)).collect())
        });
        call.await
    }
}

/// Returns the reply to `action`, the entry at place `at` of a call.
fn reply(
    answer: Option<&Result<Results, Failure>>,
    at: usize,
    action: StockAction,
) -> StockOutcome {
    let result = match answer {
        None => return StockOutcome::Unknown,
        Some(Ok(results)) => results[at].as_ref(),
        Some(Err(failure)) => Err(failure),
    };
    match (result, action) {
        (Err(failure), _) => StockOutcome::failed(failure, at),
        (Ok(_), StockAction::Create { floor, .. }) => StockOutcome::Done(Some(floor)),
        (Ok(_), StockAction::Delete) => StockOutcome::Done(None),
        (Ok(item), StockAction::Adjust(_)) => {
            let Some(value) = value_of(item) else { unreachable!("an adjustment has a value") };
            StockOutcome::Done(Some((value + FLOOR_STEP / 2).div_euclid(FLOOR_STEP) * FLOOR_STEP))
        }
    }
}

fn value_of(item: &Item) -> Option<i64> {
    values(item).first()?.as_i64()
}

fn path_of(entry: &StockCall, form: CallForm) -> Option<PathKind> {
    match (entry.action, entry.reply) {
        (StockAction::Adjust(..0), StockOutcome::Done(_)) if form == CallForm::Checkout => {
            Some(PathKind::CheckedOut)
        }
        (StockAction::Adjust(..0), StockOutcome::Done(_)) => Some(PathKind::Sold),
        (StockAction::Delete, StockOutcome::Done(_)) => Some(PathKind::StockDeleted),
        (_, StockOutcome::Refused(ErrorCode::BelowFloor)) => Some(PathKind::BelowFloor),
        (_, StockOutcome::Refused(ErrorCode::AllowanceExhausted)) => {
            Some(PathKind::AllowanceExhausted)
        }
        _ => None,
    }
}
