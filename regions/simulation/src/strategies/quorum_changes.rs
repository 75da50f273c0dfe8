//! A second operator changes W and R of the quorum tables, which must keep their promise meanwhile.
//!
//! Only a call that warns, or whose answer is lost, suspends the promise. Later calls without a warning restore it.

use core::ops::RangeInclusive;
use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::Session;
use tombolo_replication::leader::TableOperation;
use tombolo_replication::{Consistency, Reconfiguration, Strategy};

use super::StrategiesWorkload;
use super::operator::call;
use super::table::WorkloadTable;
use crate::Random;
use crate::coverage::PathKind;
use crate::request::{ClientOperation, SimulatedReply};
use crate::timeline::{KeyAction, KeyTimeline, TimedCall};

pub(super) struct QuorumChanges<'a> {
    workload: &'a StrategiesWorkload,
    random: Random,
    /// The table that it changes, if any.
    table: Option<WorkloadTable>,
    /// The periods without the promise, in µs.
    suspensions: Vec<RangeInclusive<u64>>,
}

impl<'a> QuorumChanges<'a> {
    pub(super) fn new(workload: &'a StrategiesWorkload) -> Self {
        let random = Random::new(workload.plan.seed ^ 0x9_0a11);
        Self { workload, random, table: None, suspensions: Vec::new() }
    }

    /// Changes one quorum table until the world heals, in half of the worlds whose members stay.
    pub(super) async fn work(&mut self, tables: &[WorkloadTable]) {
        let StrategiesWorkload { plan, names, wire, .. } = self.workload;
        let has_quorum = |table: &WorkloadTable| {
            matches!(table, WorkloadTable::Quorum | WorkloadTable::QuorumCounter)
        };
        let is_directed = plan.weakening.is_some() || plan.scenario.is_some();
        if is_directed || plan.changes_members() || self.random.one_in(2) {
            return;
        }
        self.table = tables.iter().copied().find(has_quorum);
        let Some(table) = self.table else { return };
        let mut suspended_us = None;
        let mut has_lost_call = false;
        let mut confirmed = None;
        while !self.workload.is_healed() {
            let strategy = table.any_strategy(plan, names[0], &mut self.random);
            let began_us = wire.now_us();
            let reply = self.change(table, strategy).await;
            if matches!(reply, SimulatedReply::Ordered) {
                self.workload.record_path(PathKind::StrategyChanged);
                // An undecided proposal may be agreed until the table changes. A lost call may run at any time.
                let has_changed =
                    confirmed.replace(strategy).is_some_and(|before| before != strategy);
                if has_changed && !has_lost_call {
                    self.suspensions
                        .extend(suspended_us.take().map(|since_us| since_us..=wire.now_us()));
                }
            } else {
                has_lost_call |= matches!(reply, SimulatedReply::Unknown);
                confirmed = None;
                suspended_us.get_or_insert(began_us);
            }
            sleep(Duration::from_millis(self.random.below(2_000))).await;
        }
        self.suspensions.extend(suspended_us.map(|since_us| since_us..=u64::MAX));
    }

    async fn change(&mut self, table: WorkloadTable, strategy: Strategy) -> SimulatedReply {
        let region = self.random.index(self.workload.plan.regions);
        let change = Box::new(Reconfiguration::Strategy(strategy, None));
        let command =
            ClientOperation::ClusterCommand(call(table, TableOperation::Reconfigure(change)));
        self.workload.send(region, Session::new(), Consistency::Eventual, command).await
    }

    /// Returns `timeline` without the reads that a suspension excuses.
    ///
    /// A write to a register may lose to an earlier one during a suspension, which excuses all reads of that key.
    pub(super) fn promised(&self, table: WorkloadTable, timeline: &KeyTimeline) -> KeyTimeline {
        let is_suspended = |call: &TimedCall| {
            let ended_us = call.ended_us.unwrap_or(call.began_us);
            let meets = |period: &RangeInclusive<u64>| {
                call.began_us <= *period.end() && ended_us >= *period.start()
            };
            self.table == Some(table) && self.suspensions.iter().any(meets)
        };
        let is_read = |call: &TimedCall| matches!(call.action, KeyAction::Read(_));
        let may_be_disordered = !table.is_counter()
            && timeline.0.iter().any(|call| !is_read(call) && is_suspended(call));
        let is_excused =
            |call: &TimedCall| is_read(call) && (may_be_disordered || is_suspended(call));
        KeyTimeline(timeline.0.iter().copied().filter(|call| !is_excused(call)).collect())
    }
}
