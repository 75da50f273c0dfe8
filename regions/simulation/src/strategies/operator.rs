//! The operator defines the tables, moves their homes and changes their strategies, in any region.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::Session;
use tombolo_datatypes::DataType;
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{Consistency, Reconfiguration, TableName, TableShape};
use tombolo_resolvers::ResolverKind;

use super::Workload;
use super::table::Table;
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::request::{Order, Reply, What};

/// The operator of the strategies workload.
pub(super) struct Operator<'a> {
    workload: &'a Workload,
    random: Random,
}

impl<'a> Operator<'a> {
    pub(super) fn new(workload: &'a Workload, seed: u64) -> Self {
        Self { workload, random: Random::new(seed) }
    }

    pub(super) async fn define(&mut self, table: Table) -> Result<(), Violation> {
        let Workload { plan, names, .. } = self.workload;
        let (data_type, resolver) = if table.is_counter() {
            (DataType::Counter, ResolverKind::Merge)
        } else {
            (DataType::Register, ResolverKind::LastWriteWins)
        };
        let strategy = table.any_strategy(plan, self.random.pick(names), &mut self.random);
        let shape =
            TableShape { data_type, resolver, strategy, consistency: Consistency::Eventual };
        loop {
            let region = self.random.index(names.len());
            match self.order(region, call(table, TableOperation::Define(shape.clone()))).await {
                // A retry is refused if the home has moved meanwhile.
                Reply::Ordered | Reply::Refused(_) => return Ok(()),
                _ => self.workload.be_patient(table, region).await?,
            }
        }
    }

    /// Sends commands until the world heals.
    pub(super) async fn work(&mut self, tables: &[Table]) {
        let Workload { plan, names, .. } = self.workload;
        let pause_ms_max = self.random.pick([1_000, 4_000, 15_000]);
        while !self.workload.is_healed() {
            let (table, to) = (self.random.pick(tables), self.random.pick(names));
            let region = self.random.index(names.len());
            if let Some(takeover) = table.any_takeover(&mut self.random) {
                let (order, path) = if self.random.one_in(3) {
                    let strategy = table.any_strategy(plan, to, &mut self.random);
                    let change = Box::new(Reconfiguration::Strategy(strategy, None));
                    (call(table, TableOperation::Reconfigure(change)), PathKind::StrategyChanged)
                } else {
                    (Order::Home { table: table.name(), to, takeover }, PathKind::HomeMoved)
                };
                if matches!(self.order(region, order).await, Reply::Ordered) {
                    self.workload.went(path);
                }
            }
            sleep(Duration::from_millis(self.random.below(pause_ms_max))).await;
        }
    }

    async fn order(&self, region: RegionIndex, order: Order) -> Reply {
        self.workload.ask(region, Session::new(), Consistency::Eventual, What::Order(order)).await
    }
}

fn call(table: Table, operation: TableOperation) -> Order {
    let Ok(name) = TableName::new(table.name()) else { unreachable!("a plain name") };
    Order::Table(TableCommand { name, operation, condition: None, request: None })
}
