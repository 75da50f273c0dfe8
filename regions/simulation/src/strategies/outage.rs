//! While a home is heard but cannot write, the other regions must serve its tables and decide claims.

use core::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{sleep, timeout};

use super::StrategiesWorkload;
use super::client::TimelineClient;
use super::table::WorkloadTable;
use crate::events::ObservedEvent;
use crate::invariant::{Invariant, Violation};
use crate::plan::Outage;

/// The clients' writes meet the fault within this time.
const ONSET: Duration = Duration::from_secs(5);
/// The further time for a write to each table and a read of each key. It allows for one unanswered request.
const SERVES_WITHIN: Duration = Duration::from_secs(25);

impl StrategiesWorkload {
    pub(super) async fn check_outage(
        &self,
        Outage { fault, region: home }: Outage,
        tables: &[WorkloadTable],
    ) -> Result<(), Violation> {
        TimelineClient::new(self, home, self.plan.seed).finish(home, tables).await?;
        self.events.push(ObservedEvent::OutageDue);
        sleep(ONSET).await;
        let serves = async |region: usize| {
            let mut client = TimelineClient::new(self, region, self.plan.seed + region as u64);
            timeout(SERVES_WITHIN, client.finish(region, tables)).await.unwrap_or_else(|_| {
                let region = self.names[region];
                let home = self.names[home];
                let detail =
                    format!("{region} is unavailable during this fault of {home}: {fault}");
                Err(Invariant::Available.violated(detail))
            })
        };
        try_join_all((0..self.plan.regions).filter(|it| *it != home).map(serves)).await.map(drop)
    }
}
