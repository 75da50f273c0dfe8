//! A Redis command may share a change, run again after it was overtaken, or travel to a home that fails. It must still
//! take effect once, and its reply must be true.
//!
//! These clients send real commands through the production executor. Each writes numbers that no other does, so the
//! final keys show what became of every command.

mod appends;
mod blocks;
mod cache;
mod queues;
mod removals;
mod streams;

use core::time::Duration;

use futures_util::future::try_join4;
use tokio::time::sleep;
use tombolo_datatypes::DataType;
use tombolo_redis_executor::{Invocation, Pipeline, RedisClient, Unit, table_of};
use tombolo_replication::request::Guarantees;
use tombolo_replication::{Acks, LeaderFollower, Schema, SemiSync, Strategy};
use tombolo_resolvers::ResolverKind;
use tombolo_resp::Reply;

use self::appends::Appends;
use self::blocks::Blocks;
pub(super) use self::queues::{Errors, QueueClient};
use self::removals::Removals;
use self::streams::StreamClients;
use super::{Application, values};
use crate::Random;
use crate::clients::short_key;
use crate::invariant::{Invariant, Violation};
use crate::redis_server::BareFrontend;
use crate::survey::WorldSurvey;

/// The database that every region writes.
const MERGED: usize = 0;
/// The database with a home. The clients of this module use it only in worlds that lose no data.
pub(super) const AT_HOME: usize = 1;

impl Application<'_> {
    pub(super) async fn run_redis_clients(self) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(plan.seed ^ 0x4ed1_5c11);
        self.define_database(MERGED, Strategy::MultiLeader, &mut random).await?;
        if !plan.may_lose_data() {
            let led = Strategy::LeaderFollower(LeaderFollower {
                home: random.pick(&self.0.names),
                acks: Acks::SemiSync(SemiSync { followers: plan.regions / 2 }),
                failover_after_ms: Some(1_500),
                group: None,
            });
            self.define_database(AT_HOME, led, &mut random).await?;
        }
        let removals = Removals::new(self);
        let appends = Appends::new(self);
        let blocks = Blocks(self);
        let streams = StreamClients::new(self);
        try_join4(
            removals.run(random.next_u64()),
            appends.run(random.next_u64()),
            streams.run(random.next_u64()),
            blocks.run(random.next_u64()),
        )
        .await?;
        let survey = self.0.wait_until_quiet().await?;
        appends.check(&survey).await?;
        streams.check(&survey).await?;
        blocks.check(&survey).await?;
        removals.check(&survey).await
    }

    async fn define_database(
        self,
        database: usize,
        strategy: Strategy,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let redis = (DataType::Redis, ResolverKind::Merge);
        self.define(table_of(database), redis, (strategy, Schema::default()), random).await
    }

    /// Pauses for up to `factor` times the plan's time to think.
    async fn think(self, factor: u64, random: &mut Random) {
        sleep(Duration::from_millis(1 + random.below(factor * self.0.plan.think_ms))).await;
    }

    /// Returns the value that all members show for a key. It reads as REST does, so it does not trust the executor.
    async fn common_redis_value(
        self,
        database: usize,
        key: &str,
        survey: &WorldSurvey,
    ) -> Result<serde_json::Value, Violation> {
        let table = table_of(database);
        let mut first = None;
        for region in &survey.members {
            let value = loop {
                let key = short_key(key);
                let answer = self.call(*region, async move |client| {
                    client.get(table, &key, None, Guarantees::default()).await
                });
                match answer.await {
                    Some(Ok(found)) => break values(&found.item).pop().unwrap_or_default(),
                    _ => self.0.wait_to_retry(table, *region).await?,
                }
            };
            let first = first.get_or_insert_with(|| value.clone());
            if value != *first {
                return Err(
                    Invariant::Resolved.violated(format!("{table} has {value} and {first}"))
                );
            }
        }
        Ok(first.unwrap_or_default()["value"].take())
    }
}

/// Executes `units` as one pipeline, as a connection does.
async fn execute(client: &mut RedisClient<BareFrontend>, units: Vec<Unit>) -> Vec<Reply> {
    let mut pipeline = Pipeline::new(client.database, client.protocol, units);
    let mut replies = Vec::new();
    while !pipeline.is_empty() {
        replies.extend(client.execute(&mut pipeline).await);
    }
    replies
}

fn invocation(line: &str) -> Invocation {
    let request = line.split(' ').map(|word| word.as_bytes().into()).collect();
    Invocation::parse(request).unwrap_or_else(|| unreachable!("{line} is a command"))
}

fn command(line: &str) -> Unit {
    Unit::One(invocation(line))
}

fn transaction(lines: &[&str]) -> Unit {
    Unit::Multi {
        watched: Vec::new(),
        invocations: lines.iter().copied().map(invocation).collect(),
    }
}

/// Returns the numbers among the fields of a hash, in a list, or in a string.
fn numbers(value: &serde_json::Value) -> Vec<u64> {
    let fields = value.as_object().into_iter().flat_map(|hash| hash.keys().map(String::as_str));
    let elements = value.as_array().into_iter().flatten().filter_map(serde_json::Value::as_str);
    fields.chain(elements).chain(value.as_str()).filter_map(|text| text.parse().ok()).collect()
}
