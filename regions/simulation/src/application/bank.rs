//! Transfers at a home keep their sum, and no reader anywhere sees part of a transaction.

use tombolo_datatypes::{DataType, Fields, Operation};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ErrorCode, Guarantees, Item, ItemWrite, WriteOptions};
use tombolo_replication::{
    Acks, Consistency, LeaderFollower, Schema, SemiSync, Strategy, TableGroupName,
};
use tombolo_resolvers::ResolverKind;

use super::leases::LEASES;
use super::void_versions::ETAGS;
use super::{Application, CallResult, json, values, write};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// Registers that a transfer replaces on the condition of their versions.
pub(super) const ACCOUNTS: &str = "accounts";
/// Counters in the same group.
pub(super) const SAVINGS: &str = "savings";
/// Two multi-leader tables, which each transaction increments alike.
pub(super) const VISITS: &str = "visits";
const PAGES: &str = "pages";

const KEYS: u64 = 3;
const SUM: i64 = 300;

impl Application<'_> {
    pub(super) async fn open_bank(self, random: &mut Random) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let names = &self.0.names;
        let acks =
            random.pick([Acks::Sync, Acks::SemiSync(SemiSync { followers: plan.regions / 2 })]);
        let home = random.pick(names);
        let group = TableGroupName::new("bank");
        let led = Strategy::LeaderFollower(LeaderFollower {
            home,
            acks,
            failover_after_ms: Some(1_500),
            group,
        });
        let Ok(fields) = Fields::parse(r#"{"/n":{"type":"counter"}}"#) else {
            unreachable!("a constant")
        };
        let counted = Schema { fields, ..Schema::default() };
        for (table, data_type, settings) in [
            (ACCOUNTS, DataType::Register, (led, Schema::default())),
            (SAVINGS, DataType::Counter, (led, Schema::default())),
            (ETAGS, DataType::Register, (led, Schema::default())),
            (LEASES, DataType::Register, (led, Schema::default())),
            (VISITS, DataType::Counter, (Strategy::MultiLeader, Schema::default())),
            (PAGES, DataType::Document, (Strategy::MultiLeader, counted)),
        ] {
            self.define(table, (data_type, ResolverKind::for_type(data_type)[0]), settings, random)
                .await?;
        }
        let opening = |key| ItemWrite {
            condition: Some(Condition::Absent),
            ..write(ACCOUNTS, key, Operation::Put(json("100")))
        };
        loop {
            let region = random.index(plan.regions);
            match self.transact(region, (0..KEYS).map(opening).collect()).await {
                Some(Ok(())) => return Ok(()),
                Some(Err(failure)) if failure.code == ErrorCode::VersionMismatch => return Ok(()),
                _ => self.0.wait_to_retry(ACCOUNTS, region).await?,
            }
        }
    }

    /// Moves an amount out of an account, and splits it between two savings.
    pub(super) async fn transfer(
        self,
        region: RegionIndex,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let level = random.pick([Consistency::Strong, Consistency::Eventual]);
        let Some(items) = self.check_sum(region, level).await? else { return Ok(()) };
        let from = random.below(KEYS);
        let to = random.below(KEYS);
        let amount = random.pick([-7, -2, 3, 5]);
        let Some(account) = items.iter().find(|item| item.id.key == short_key(&from.to_string()))
        else {
            return Ok(());
        };
        let left = Operation::Put(json(&(number(account) - amount).to_string()));
        let condition = Some(Condition::version(account.version.clone()));
        let writes = vec![
            ItemWrite { condition, ..write(ACCOUNTS, from, left) },
            write(SAVINGS, to, Operation::Increment(amount - 1)),
            write(SAVINGS, (to + 1) % KEYS, Operation::Increment(1)),
        ];
        if matches!(self.transact(region, writes).await, Some(Ok(()))) {
            self.0.record_path(PathKind::Transferred);
        }
        Ok(())
    }

    /// Reads the whole bank from one view, accounts first. A region may not have its opening yet.
    pub(super) async fn check_sum(
        self,
        region: RegionIndex,
        level: Consistency,
    ) -> Result<Option<Vec<Item>>, Violation> {
        let Some(Ok(items)) = self.read(region, [ACCOUNTS, SAVINGS], level).await else {
            return Ok(None);
        };
        let is_open = level == Consistency::Strong || items.iter().any(|item| item.value.is_some());
        let numbers: Vec<_> = items.iter().map(number).collect();
        if is_open && numbers.iter().sum::<i64>() != SUM {
            let detail = format!("{} shows the balances {numbers:?}", self.0.names[region]);
            return Err(Invariant::Atomic.violated(detail));
        }
        Ok(is_open.then_some(items))
    }

    /// Increments a counter and a document's field together, and checks that all such pairs are equal.
    pub(super) async fn count_twice(
        self,
        region: RegionIndex,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let key = random.below(KEYS);
        let page = Operation::Patch(json(r#"{"increment":{"/n":1}}"#));
        self.transact(
            region,
            vec![write(VISITS, key, Operation::Increment(1)), write(PAGES, key, page)],
        )
        .await;
        let region = random.index(self.0.plan.regions);
        let Some(Ok(items)) = self.read(region, [VISITS, PAGES], Consistency::Eventual).await
        else {
            return Ok(());
        };
        let numbers: Vec<_> = items.iter().map(number).collect();
        let (visits, pages) = numbers.split_at(numbers.len() / 2);
        if visits != pages {
            let detail =
                format!("{} shows the visits {visits:?} and {pages:?}", self.0.names[region]);
            return Err(Invariant::Atomic.violated(detail));
        }
        Ok(())
    }

    /// Moves one table of the bank. The other must follow.
    pub(super) async fn move_bank(self, random: &mut Random) {
        self.move_home(random.pick([ACCOUNTS, SAVINGS]), random).await;
    }

    /// Returns the home of the bank, as far as `region` knows.
    pub(super) async fn home_of_bank(self, region: RegionIndex) -> Option<RegionIndex> {
        let table = self.call(region, async |client| client.table(ACCOUNTS)).await?.ok()?;
        let home = table.shape.strategy.home()?;
        self.0.names.iter().position(|name| *name == home)
    }

    pub(super) async fn check_bank_serves(self) -> Result<(), Violation> {
        for region in self.living_regions() {
            while self.check_sum(region, Consistency::Strong).await?.is_none() {
                self.0.wait_to_retry(ACCOUNTS, region).await?;
            }
        }
        Ok(())
    }

    async fn transact(self, region: RegionIndex, writes: Vec<ItemWrite>) -> CallResult<()> {
        let options = WriteOptions::default();
        self.call(region, async move |client| client.transact(&writes, &options).await.map(drop))
            .await
    }

    async fn read(
        self,
        region: RegionIndex,
        tables: [&str; 2],
        level: Consistency,
    ) -> CallResult<Vec<Item>> {
        let of = |table: &str| {
            (0..KEYS).map(|key| (table.to_owned(), short_key(&key.to_string()))).collect::<Vec<_>>()
        };
        let reads = tables.map(of).concat();
        let guarantees = Guarantees { consistency: Some(level), ..Guarantees::default() };
        self.call(region, async move |client| client.read_many(&reads, guarantees).await).await
    }
}

/// Returns an item's number, or that of its field `n`. An absent item counts as 0.
fn number(item: &Item) -> i64 {
    values(item).first().and_then(|value| value.get("n").unwrap_or(value).as_i64()).unwrap_or(0)
}
