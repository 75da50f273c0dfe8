//! A failover is only a pause for the clients of healthy regions, and one cut link moves no home.
//!
//! For example, eu-west forwards an `INCR` to the home us-east, which commits it and dies. The client must get no
//! error, and the counter must rise by one.
//!
//! ```text
//! round:  load ─▶ one fault ─▶ Redis clients, writers and consumers go on ─▶ mend ─▶ the cluster settles
//! end:    regions agree ─▶ the consumers' copies and the Redis keys are right
//! ```
//!
//! The workload injects its faults itself, because "no error" is a sound demand only for one fault at a time.

mod cut_link;
mod failed_home;

use core::time::Duration;

use futures_util::future::{try_join_all, try_join4};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tombolo_datatypes::DataType;
use tombolo_redis_executor::table_of;
use tombolo_replication::{Acks, LeaderFollower, Schema, SemiSync, Strategy};
use tombolo_resolvers::ResolverKind;

use super::Application;
use super::consumer::Consumer;
use super::redis::{AT_HOME, Errors, QueueClient};
use crate::Random;
use crate::coverage::FaultKind;
use crate::events::{Homes, ObservedEvent};
use crate::invariant::{Invariant, Violation};

/// Registers with a home.
const ORDERS: &str = "orders";
/// Multi-leader registers that only global claims write.
const CLAIMS: &str = "claims";
/// Multi-leader registers that the consumers copy.
const NOTES: &str = "notes";

/// The clients of one world.
pub(super) struct Failovers<'a> {
    application: Application<'a>,
    random: Random,
    clients: Vec<QueueClient<'a>>,
    /// One consumer for each region.
    consumers: Vec<Consumer<'a>>,
    /// The number of rounds in which a home has failed.
    failed_homes: u64,
}

impl<'a> Failovers<'a> {
    pub(super) async fn run_and_check(application: Application<'a>) -> Result<(), Violation> {
        let workload = application.0;
        let mut failovers = Self::new(application);
        failovers.define().await?;
        let mut faults = workload.plan.faults.clone();
        let mut homes = failovers.settle().await?;
        while !workload.is_healed() && !faults.is_empty() {
            let kind = failovers.random.pick(&faults);
            homes = match kind {
                FaultKind::LinkCut | FaultKind::LinkCutOneWay => {
                    failovers.cut_link(kind, &homes).await?
                }
                _ => failovers.fail_home(kind, &homes).await?,
            };
            // A world loses one disk at most.
            faults.retain(|other| *other != kind || kind != FaultKind::DirectoryLost);
        }
        workload.wait_until_quiet().await?;
        try_join_all(failovers.consumers.iter_mut().map(Consumer::finish)).await?;
        try_join_all(failovers.clients.iter_mut().map(QueueClient::check_keys)).await.map(drop)
    }

    fn new(application: Application<'a>) -> Self {
        let plan = &application.0.plan;
        let mut random = Random::new(plan.seed ^ 0xfa11_0fe4);
        let client = |nth| QueueClient::new(application, nth % plan.regions, random.next_u64());
        let clients = (0..plan.regions * plan.clients_per_region).map(client).collect();
        let consumer = |_| Consumer::of_table(application, &NOTES, random.next_u64());
        let consumers = (0..plan.regions).map(consumer).collect();
        Self { application, random, clients, consumers, failed_homes: 0 }
    }

    async fn define(&mut self) -> Result<(), Violation> {
        let application = self.application;
        let followers = 1 + self.random.index(application.0.plan.regions / 2);
        let led = Strategy::LeaderFollower(LeaderFollower {
            home: self.random.pick(&application.0.names),
            acks: Acks::SemiSync(SemiSync { followers }),
            failover_after_ms: Some(1_500),
            group: None,
        });
        application.0.log(format!("the tables with a home have {led:?}"));
        let mut define = |table, kind, strategy| {
            let mut random = Random::new(self.random.next_u64());
            let settings = (strategy, Schema::default());
            async move { application.define(table, kind, settings, &mut random).await }
        };
        let latest = (DataType::Register, ResolverKind::LastWriteWins);
        let first = (DataType::Register, ResolverKind::FirstWriteWins);
        try_join4(
            define(table_of(AT_HOME), (DataType::Redis, ResolverKind::Merge), led),
            define(ORDERS, latest, led),
            define(CLAIMS, first, Strategy::MultiLeader),
            define(NOTES, latest, Strategy::MultiLeader),
        )
        .await
        .map(drop)
    }

    /// Waits until the cluster can bear the next fault, and returns its homes. It asks twice, because a region may
    /// still propose a step that an earlier fault has caused.
    async fn settle(&self) -> Result<Homes, Violation> {
        let workload = self.application.0;
        let mut before = None;
        loop {
            let (sender, homes) = oneshot::channel();
            workload.events.push(ObservedEvent::HomesDue(sender));
            let homes = homes.await.unwrap_or_else(|ended| Err(ended.to_string()));
            if let Ok(homes) = &homes
                && before.as_ref() == Some(homes)
            {
                return Ok(homes.clone());
            }
            if workload.wait_to_retry(ORDERS, 0).await.is_err() {
                let detail = format!("the cluster does not recover from its last fault: {homes:?}");
                return Err(Invariant::Available.violated(detail));
            }
            before = homes.ok();
        }
    }

    /// Draws the time of the next fault. The clients load the home until then.
    fn draw_onset(&mut self) -> Instant {
        Instant::now() + Duration::from_millis(100 + self.random.below(400))
    }
}

/// Sends one pipeline after the other, so that the fault at `onset` strikes one.
async fn load(
    client: &mut QueueClient<'_>,
    onset: Instant,
    errors: Errors,
) -> Result<(), Violation> {
    while Instant::now() < onset {
        pause(60, &mut client.random).await;
        client.send_any(errors).await?;
    }
    Ok(())
}

/// Pauses for a random time of up to `ms_max`.
async fn pause(ms_max: u64, random: &mut Random) {
    sleep(Duration::from_millis(1 + random.below(ms_max))).await;
}
