//! This workload uses documents, transactions, expiry, indexes and the change feed, as an application does.
//!
//! ```text
//! define ─▶ a bank, leases, profiles and a consumer, through faults ─▶ regions agree ─▶ the consumer's copy is right
//! ```
//!
//! It judges by what clients see, and the oracle models none of its items. The world still checks the log,
//! the digests and a final comparison of all rows.

mod bank;
mod baskets;
mod carts;
mod consumer;
mod declarations;
mod devices;
mod editors;
mod failovers;
mod leases;
mod lost_home;
mod profiles;
mod pruning;
mod redis;
mod retries;
mod spaces;
pub(crate) mod stock;
mod void_versions;
mod watcher;

use core::time::Duration;
use std::sync::Arc;

use futures_util::future::{join_all, try_join, try_join_all, try_join3, try_join5};
use parking_lot::Mutex;
use tokio::time::sleep;
use tombolo_causality::{Session, StartTags, TaggedVector, VersionVector};
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_region::{Client, ClientContext, Region, RequestError};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{
    Failure, Guarantees, Item, ItemValue, ItemWrite, Ttl, WriteOptions, Written,
};
use tombolo_replication::{
    Consistency, Schema, StartRecords, Strategy, TableName, TableShape, Takeover,
};
use tombolo_resolvers::ResolverKind;

use self::carts::Carts;
use self::consumer::Consumer;
use self::devices::Devices;
use self::editors::Editors;
use self::failovers::Failovers;
use self::retries::Retries;
use self::stock::Shop;
use self::watcher::Watcher;
use crate::Random;
use crate::api::SimulatedApi;
use crate::clients::short_key;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::plan::Workload;
use crate::request::{ClientOperation, ClusterCommand, RegionTask, SimulatedReply};
use crate::strategies::StrategiesWorkload;

/// The result of a call, or `None` if the region is down or did not answer.
type CallResult<T> = Option<Result<T, Failure>>;

/// The application's way to the regions.
#[derive(Clone, Copy)]
pub(crate) struct Application<'a>(pub(crate) &'a StrategiesWorkload);

impl Application<'_> {
    pub(crate) async fn run_and_check(self) -> Result<(), Violation> {
        let w = self.0.plan.write_concern;
        match self.0.plan.workload {
            Workload::Pruning => {
                let all =
                    try_join3(self.leave_conflicts(), self.refill_baskets(), self.declare_fields());
                all.await.map(drop)
            }
            Workload::Caches => {
                try_join(self.overfill_caches(), self.run_space_operators()).await.map(drop)
            }
            Workload::Retries => Retries::run_and_check(self).await,
            Workload::Failovers => Box::pin(Failovers::run_and_check(self)).await,
            Workload::Redis => self.run_redis_clients().await,
            Workload::Devices => {
                let devices = Devices::new(self, w);
                let editors = Editors::new(self, w);
                let all = try_join3(
                    devices.run_and_check(),
                    editors.run_and_check(),
                    self.run_redis_clients(),
                );
                all.await.map(drop)
            }
            Workload::Stock => {
                let shop = Shop::new(self, w);
                let carts = Carts::new(self, w);
                try_join(shop.run_and_check(), carts.run_and_check()).await.map(drop)
            }
            _ => self.run_bank_and_profiles().await,
        }
    }

    async fn run_bank_and_profiles(self) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(plan.seed ^ 0xa991_1ca7);
        self.open_bank(&mut random).await?;
        self.define_profiles(&mut random).await?;
        let mut consumer = Consumer::new(self, random.next_u64());
        let mut watchers = Watcher::all(self);
        let watching = join_all(watchers.iter_mut().map(Watcher::follow));
        let seeds: Vec<_> =
            (0..plan.regions * plan.clients_per_region).map(|_| random.next_u64()).collect();
        let clients =
            seeds.into_iter().enumerate().map(|(nth, seed)| self.client(nth % plan.regions, seed));
        let writers = (0..plan.regions).map(|region| self.collect_unconfirmed_writes(region));
        let (unconfirmed, ..) = try_join5(
            async { Ok(join_all(writers).await) },
            try_join_all(clients),
            try_join(consumer.follow(), async { Ok(watching.await) }),
            self.hold_leases(random.next_u64()),
            self.operate(random.next_u64()),
        )
        .await?;
        self.check_bank_serves().await?;
        self.use_versions(unconfirmed.into_iter().flatten().collect()).await?;
        try_join_all(watchers.iter_mut().map(Watcher::finish)).await?;
        consumer.finish().await
    }

    /// Makes calls until the world heals.
    async fn client(self, mut region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(seed);
        while !self.0.is_healed() {
            if random.one_in(plan.moves_one_in) {
                region = random.index(plan.regions);
            }
            match random.below(10) {
                0..2 => self.transfer(region, &mut random).await?,
                2 => self.check_sum(region, Consistency::Eventual).await.map(drop)?,
                3 => self.count_twice(region, &mut random).await?,
                4 => self.check_index(region, &mut random).await?,
                _ => self.edit_profiles(region, &mut random).await,
            }
            sleep(Duration::from_millis(1 + random.below(plan.think_ms))).await;
        }
        Ok(())
    }

    /// Moves the bank's home now and then until the world heals, unless the plan loses it.
    async fn operate(self, seed: u64) -> Result<(), Violation> {
        if self.0.plan.workload == Workload::LostHome {
            return self.lose_home(seed).await;
        }
        let mut random = Random::new(seed);
        while !self.0.is_healed() {
            sleep(Duration::from_millis(random.below(15_000))).await;
            self.move_bank(&mut random).await;
        }
        Ok(())
    }

    /// Asks any region to move the home of `table` to a random one.
    async fn move_home(self, table: &'static str, random: &mut Random) {
        let to = random.pick(&self.0.names);
        let takeover = random.pick([Takeover::Planned, Takeover::Unplanned]);
        let command = ClientOperation::ClusterCommand(ClusterCommand::Home { table, to, takeover });
        self.send(random.index(self.0.plan.regions), command).await;
    }

    /// Returns the regions that serve after healing.
    fn living_regions(self) -> impl Iterator<Item = RegionIndex> {
        let lost = self.0.lost_region.get();
        (0..self.0.plan.regions).filter(move |region| Some(*region) != lost)
    }

    async fn get(
        self,
        region: RegionIndex,
        table: &'static str,
        key: u64,
        level: Consistency,
    ) -> CallResult<Item> {
        let key = short_key(&key.to_string());
        let guarantees = Guarantees { consistency: Some(level), ..Guarantees::default() };
        self.call(region, async move |client| {
            Ok(client.get(table, &key, None, guarantees).await?.item)
        })
        .await
    }

    async fn write_one(
        self,
        region: RegionIndex,
        write: ItemWrite,
        options: WriteOptions,
    ) -> CallResult<Written> {
        let writes = [write];
        self.call(region, async move |client| client.write(&writes, &options).await).await
    }

    /// Runs `call` in the process of `region`, as a client without a session.
    async fn call<T: Send + 'static>(
        self,
        region: RegionIndex,
        call: impl AsyncFn(&mut Client<'_>) -> Result<T, RequestError> + Send + Sync + 'static,
    ) -> CallResult<T> {
        self.call_region(region, async move |region| {
            let mut context = ClientContext::new(Hop::First, Session::new());
            call(&mut Client::new(region, &mut context)).await
        })
        .await
    }

    /// Works like [`Self::call`], and adds the start records with which REST tags the versions and positions of an answer.
    async fn call_tagging<T: Send + 'static>(
        self,
        region: RegionIndex,
        call: impl AsyncFn(&mut Client<'_>) -> Result<T, RequestError> + Send + Sync + 'static,
    ) -> CallResult<(T, StartRecords)> {
        self.call_region(region, async move |region| {
            let mut context = ClientContext::new(Hop::First, Session::new());
            let answer = call(&mut Client::new(region, &mut context)).await?;
            Ok((answer, context.starts(region)))
        })
        .await
    }

    /// Runs `call` in the process of `region`.
    async fn call_region<T: Send + 'static>(
        self,
        region: RegionIndex,
        call: impl AsyncFn(&Region) -> Result<T, RequestError> + Send + Sync + 'static,
    ) -> CallResult<T> {
        self.in_process(region, async move |api| {
            call(&api.region).await.map_err(|error| error.failure())
        })
        .await
    }

    /// Runs `call` on the API of `region`. Returns `None` if the region is down or did not answer.
    async fn in_process<T: Send + 'static>(
        self,
        region: RegionIndex,
        call: impl AsyncFn(&SimulatedApi) -> T + Send + Sync + 'static,
    ) -> Option<T> {
        // A channel would compile to 8 KB for each `T`.
        let answer = Arc::new(Mutex::new(None));
        let slot = Arc::clone(&answer);
        let call = Arc::new(call);
        let task = RegionTask(Arc::new(move |api| {
            let slot = Arc::clone(&slot);
            let call = Arc::clone(&call);
            Box::pin(async move {
                let result = call(&api).await;
                // The task may run twice, and the first answer counts.
                slot.lock().get_or_insert(result);
            })
        }));
        self.send(region, ClientOperation::Task(task)).await;
        answer.lock().take()
    }

    async fn send(self, region: RegionIndex, operation: ClientOperation) -> SimulatedReply {
        self.0.send(region, Session::new(), Consistency::Eventual, operation).await
    }

    /// Defines a table through any region that answers.
    async fn define(
        self,
        table: &'static str,
        (data_type, resolver): (DataType, ResolverKind),
        (strategy, schema): (Strategy, Schema),
        random: &mut Random,
    ) -> Result<(), Violation> {
        let Ok(name) = TableName::new(table) else { unreachable!("a plain name") };
        let consistency = Consistency::Eventual;
        let schema = Arc::new(schema);
        let operation = TableOperation::Define(TableShape {
            data_type,
            resolver,
            strategy,
            consistency,
            schema,
        });
        let command = TableCommand { name, operation, condition: None, request: None };
        self.order(table, &ClusterCommand::Table(command), random).await
    }

    /// Sends a command about `table` to any region, until all have it.
    async fn order(
        self,
        table: &str,
        command: &ClusterCommand,
        random: &mut Random,
    ) -> Result<(), Violation> {
        loop {
            let region = random.index(self.0.plan.regions);
            let command = ClientOperation::ClusterCommand(command.clone());
            if matches!(self.send(region, command).await, SimulatedReply::Ordered) {
                return Ok(());
            }
            self.0.wait_to_retry(table, region).await?;
        }
    }
}

/// Tags a version or a position as REST does. A page of the feed may add the tags of `stranded` changes.
fn tagged(vector: VersionVector, stranded: &StartTags, starts: &StartRecords) -> TaggedVector {
    TaggedVector { tags: starts.retag(&vector, stranded, &vector), vector }
}

fn write(table: &str, key: u64, operation: Operation) -> ItemWrite {
    let key = short_key(&key.to_string());
    ItemWrite { table: table.to_owned(), key, operation, condition: None, ttl: Ttl::Unnamed }
}

fn json(text: &str) -> JsonText {
    JsonText::from_checked(text)
}

/// Returns an item's values: one, its siblings, or none.
fn values(item: &Item) -> Vec<serde_json::Value> {
    let texts = match &item.value {
        Some(ItemValue::Json(text, _)) => vec![text],
        Some(ItemValue::Siblings(values)) => values.iter().map(|(text, _)| text).collect(),
        Some(ItemValue::Clamped(..)) | None => Vec::new(),
    };
    texts.into_iter().map(|text| serde_json::from_str(text.as_str()).unwrap_or_default()).collect()
}
