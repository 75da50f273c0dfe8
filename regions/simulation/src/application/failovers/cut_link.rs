//! One link is cut under load. Once both ends have found it silent, every region must serve every kind of call.

use core::time::Duration;

use futures_util::future::{join, try_join, try_join_all};
use tokio::time::sleep_until;
use tombolo_datatypes::Operation;
use tombolo_redis_executor::table_of;
use tombolo_replication::Consistency;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Guarantees, ItemWrite, WriteOptions};

use super::{CLAIMS, Failovers, ORDERS, load, pause};
use crate::application::redis::{AT_HOME, Errors, QueueClient};
use crate::application::{Application, CallResult, json, values, write};
use crate::coverage::{FaultKind, PathKind};
use crate::events::{DirectedFault, Homes, ObservedEvent};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The calls spread over this time, so that they meet each phase of the ends' attempts to connect.
const SPREAD_MS: u64 = 2_500;

/// A link that both its ends have found silent.
#[derive(Clone, Copy)]
struct SilentLink<'a> {
    application: Application<'a>,
    ends: [RegionIndex; 2],
    homes: &'a Homes,
}

impl Failovers<'_> {
    /// Runs one round, and returns the homes after it.
    pub(super) async fn cut_link(
        &mut self,
        kind: FaultKind,
        homes: &Homes,
    ) -> Result<Homes, Violation> {
        let application = self.application;
        let workload = application.0;
        let ends = self.draw_link(homes[table_of(AT_HOME)]);
        let [region, peer] = ends;
        let onset = self.draw_onset();
        let silent_at = onset + Duration::from_millis(2 * workload.plan.tuning.silence_ms_max);
        let cut = async {
            sleep_until(onset).await;
            let fault = DirectedFault { kind, region, peer, end: silent_at };
            workload.events.push(ObservedEvent::FaultDue(fault));
            sleep_until(silent_at).await;
        };
        let loads = self.clients.iter_mut().map(|client| load(client, onset, Errors::Excused));
        join(cut, try_join_all(loads)).await.1?;

        let link = SilentLink { application, ends, homes };
        let clients = self.clients.iter_mut().take(workload.plan.regions);
        try_join_all(clients.map(|client| link.check_serves(client))).await?;
        workload.events.push(ObservedEvent::MendDue);
        let after = self.settle().await?;
        if after != *homes {
            let detail = format!(
                "by {} ms the homes have moved from {homes:?} to {after:?}, during {}",
                workload.now_ms(),
                link.describe()
            );
            return Err(Invariant::Uninterrupted.violated(detail));
        }
        Ok(after)
    }

    /// Draws the sender and the receiver of any link, and prefers those of the `home`.
    fn draw_link(&mut self, home: RegionIndex) -> [RegionIndex; 2] {
        let regions = self.application.0.plan.regions;
        let one = if self.random.one_in(2) { home } else { self.random.index(regions) };
        let other = (one + 1 + self.random.index(regions - 1)) % regions;
        self.random.pick([[one, other], [other, one]])
    }
}

impl SilentLink<'_> {
    /// Makes each kind of call in the region of `client`.
    async fn check_serves(self, client: &mut QueueClient<'_>) -> Result<(), Violation> {
        let region = client.region;
        pause(SPREAD_MS, &mut client.random).await;
        let calls = try_join(self.write_and_read(region), self.claim(region));
        try_join(calls, client.check_keys()).await?;
        if self.homes.values().any(|home| self.separates(region, *home)) {
            self.application.0.record_path(PathKind::ServedAroundCut);
        }
        Ok(())
    }

    async fn write_and_read(self, region: RegionIndex) -> Result<(), Violation> {
        let application = self.application;
        let key = application.0.next_number();
        let order = write(ORDERS, key, Operation::Put(json("true")));
        let written = application.write_one(region, order, WriteOptions::default());
        self.demand(region, "a write", written).await?;
        let read = application.get(region, ORDERS, key, Consistency::Strong);
        let item = self.demand(region, "a strong read", read).await?;
        if values(&item).is_empty() {
            let name = application.0.names[region];
            let now_ms = application.0.now_ms();
            let detail = format!("at {now_ms} ms, a strong read in {name} misses {ORDERS}/{key}");
            return Err(Invariant::Linearizable.violated(detail));
        }
        Ok(())
    }

    async fn claim(self, region: RegionIndex) -> Result<(), Violation> {
        let application = self.application;
        let workload = application.0;
        let claim = ItemWrite {
            condition: Some(Condition::Absent),
            ..write(CLAIMS, workload.next_number(), Operation::Put(json("true")))
        };
        let guarantees = Guarantees { is_global: true, ..Guarantees::default() };
        let options = WriteOptions { guarantees, ..WriteOptions::default() };
        self.demand(region, "a claim", application.write_one(region, claim, options)).await?;
        let leader = application
            .in_process(region, async |api| api.region.cluster().agreement().leader)
            .await
            .flatten();
        let leader = workload.names.iter().position(|name| Some(*name) == leader);
        if leader.is_some_and(|leader| self.separates(region, leader)) {
            workload.record_path(PathKind::ClaimedAroundCut);
        }
        Ok(())
    }

    /// Returns the result of a call that must succeed.
    async fn demand<T>(
        self,
        region: RegionIndex,
        what: &str,
        call: impl Future<Output = CallResult<T>>,
    ) -> Result<T, Violation> {
        let workload = self.application.0;
        let began_ms = workload.now_ms();
        let answer = match call.await {
            Some(Ok(result)) => return Ok(result),
            Some(Err(failure)) => format!("{:?}: {}", failure.code, failure.detail),
            None => "nothing".to_owned(),
        };
        Err(Invariant::Uninterrupted.violated(format!(
            "from {began_ms} to {} ms, {} answers {what} with {answer}, during {}",
            workload.now_ms(),
            workload.names[region],
            self.describe()
        )))
    }

    fn separates(self, one: RegionIndex, other: RegionIndex) -> bool {
        self.ends == [one, other] || self.ends == [other, one]
    }

    fn describe(self) -> String {
        let [from, to] = self.ends.map(|end| self.application.0.names[end]);
        format!("the cut from {from} to {to}")
    }
}
