//! The operator defines the tables, moves their homes and changes their strategies, in any region.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::{RegionId, Session};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{
    Consistency, MemberAddress, MemberCommand, Reconfiguration, TableName, TableShape,
};

use super::StrategiesWorkload;
use super::table::WorkloadTable;
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::request::{ClientOperation, ClusterCommand, SimulatedReply};

pub(super) struct Operator<'a> {
    workload: &'a StrategiesWorkload,
    random: Random,
}

impl<'a> Operator<'a> {
    pub(super) fn new(workload: &'a StrategiesWorkload, seed: u64) -> Self {
        Self { workload, random: Random::new(seed) }
    }

    pub(super) async fn define(&mut self, table: WorkloadTable) -> Result<(), Violation> {
        let StrategiesWorkload { plan, names, .. } = self.workload;
        let (data_type, resolver) = table.data_type();
        let home = plan.outage.map_or_else(|| self.random.pick(names), |it| names[it.region]);
        let strategy = table.any_strategy(plan, home, &mut self.random);
        let shape = TableShape {
            data_type,
            resolver,
            strategy,
            consistency: Consistency::Eventual,
            schema: std::sync::Arc::default(),
        };
        loop {
            let region = self.random.index(names.len());
            match self.send(region, call(table, TableOperation::Define(shape.clone()))).await {
                SimulatedReply::Ordered => return Ok(()),
                _ => self.workload.wait_to_retry(table.name(), region).await?,
            }
        }
    }

    /// Adds or removes a region that never starts, if the plan has one. Every table must serve in between.
    pub(super) async fn set_absent_region(&mut self, is_listed: bool) -> Result<(), Violation> {
        let Some(name) = self.workload.plan.absent_region else { return Ok(()) };
        let (Ok(region), Ok(address)) =
            (RegionId::new(name), MemberAddress::new(&format!("{name}:1")))
        else {
            unreachable!("a plain name")
        };
        let command = if is_listed {
            MemberCommand::Add { region, address }
        } else {
            MemberCommand::Remove { region, is_lost: false }
        };
        loop {
            let asked = self.random.index(self.workload.names.len());
            match self.send(asked, ClusterCommand::Member(command.clone())).await {
                SimulatedReply::Ordered => return Ok(()),
                _ => self.workload.wait_to_retry(WorkloadTable::Changing.name(), asked).await?,
            }
        }
    }

    /// Sends commands until the world heals.
    pub(super) async fn work(&mut self, tables: &[WorkloadTable]) {
        let StrategiesWorkload { plan, names, .. } = self.workload;
        let pause_ms_max = self.random.pick([1_000, 4_000, 15_000]);
        while !self.workload.is_healed() {
            let (table, to) = (self.random.pick(tables), self.random.pick(names));
            let region = self.random.index(names.len());
            if let Some(takeover) = table.any_takeover(&mut self.random) {
                let (command, path) = if self.random.one_in(3) {
                    let strategy = table.any_strategy(plan, to, &mut self.random);
                    let change = Box::new(Reconfiguration::Strategy(strategy, None));
                    (call(table, TableOperation::Reconfigure(change)), PathKind::StrategyChanged)
                } else {
                    (
                        ClusterCommand::Home { table: table.name(), to, takeover },
                        PathKind::HomeMoved,
                    )
                };
                if matches!(self.send(region, command).await, SimulatedReply::Ordered) {
                    self.workload.record_path(path);
                }
            }
            sleep(Duration::from_millis(self.random.below(pause_ms_max))).await;
        }
    }

    async fn send(&self, region: RegionIndex, command: ClusterCommand) -> SimulatedReply {
        self.workload
            .send(
                region,
                Session::new(),
                Consistency::Eventual,
                ClientOperation::ClusterCommand(command),
            )
            .await
    }
}

pub(super) fn call(table: WorkloadTable, operation: TableOperation) -> ClusterCommand {
    let Ok(name) = TableName::new(table.name()) else { unreachable!("a plain name") };
    ClusterCommand::Table(TableCommand { name, operation, condition: None, request: None })
}
