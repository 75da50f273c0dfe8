//! A client reads and writes a few contended keys, and records each call on the key's timeline.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::{Session, VersionVector};
use tombolo_datatypes::{JsonText, Operation};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ErrorCode, ItemWrite, Returns};
use tombolo_replication::{Consistency, Key};

use super::table::WorkloadTable;
use super::{RETRY, StrategiesWorkload, Weakening};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::Violation;
use crate::network::RegionIndex;
use crate::request::{ClientOperation, SimulatedReply};
use crate::timeline::{KeyAction, TimedCall, Value};

/// The attempts of a write with an idempotency key.
const ATTEMPTS_MAX: usize = 6;
/// The time after which clients turn to a new key and leave the oldest. A write that is lost there stays lost.
const KEY_EVERY_US: u64 = 10_000_000;
/// The key rotation interval for tables whose keys are written once.
const CLAIM_EVERY_US: u64 = 3_000_000;

type WorkloadKey = (WorkloadTable, u64);

pub(super) struct TimelineClient<'a> {
    workload: &'a StrategiesWorkload,
    region: RegionIndex,
    random: Random,
    /// Most clients have none, because a session would hide a stale read.
    session: Option<Session>,
}

impl<'a> TimelineClient<'a> {
    pub(super) fn new(workload: &'a StrategiesWorkload, region: RegionIndex, seed: u64) -> Self {
        let mut random = Random::new(seed);
        Self { workload, region, session: random.one_in(4).then(Session::new), random }
    }

    /// Makes calls until the world heals.
    pub(super) async fn work(&mut self, tables: &[WorkloadTable]) {
        let StrategiesWorkload { plan, wire, .. } = self.workload;
        while !self.workload.is_healed() {
            if self.random.one_in(plan.moves_one_in) {
                self.region = self.random.index(plan.regions);
            }
            let table = self.random.pick(tables);
            let every_us = if table.is_written_once() { CLAIM_EVERY_US } else { KEY_EVERY_US };
            let key = wire.now_us() / every_us + self.random.below(plan.keys);
            self.call((table, key)).await;
            sleep(Duration::from_millis(1 + self.random.below(2 * plan.think_ms))).await;
        }
    }

    /// Writes to every table in `region`, and reads this region's share of all keys.
    pub(super) async fn finish(
        &mut self,
        region: RegionIndex,
        tables: &[WorkloadTable],
    ) -> Result<(), Violation> {
        let workload = self.workload;
        self.region = region;
        let items: Vec<_> = workload.timelines.borrow().keys().copied().collect();
        for &table in tables {
            while !self.put((table, u64::MAX)).await {
                self.leave_removed_region().await;
                workload.wait_to_retry(table.name(), region).await?;
            }
        }
        for item in items.into_iter().skip(region).step_by(workload.plan.regions) {
            while self.read(item).await.is_none() {
                self.leave_removed_region().await;
                workload.wait_to_retry(item.0.name(), region).await?;
            }
        }
        Ok(())
    }

    /// Turns to a member, if the client's region is none.
    async fn leave_removed_region(&mut self) {
        let members = self.workload.survey().await.members;
        if !members.contains(&self.region) {
            self.region = self.random.pick(members);
        }
    }

    async fn call(&mut self, item: WorkloadKey) {
        let is_register = !item.0.is_counter() && !item.0.is_written_once();
        let value = Some(self.workload.next_number());
        match self.random.below(10) {
            0 if is_register => self.write(item, KeyAction::Write(None), None).await,
            1 if is_register => {
                self.write(item, KeyAction::Swap(None, value), Some(Condition::Absent)).await
            }
            2..5 if is_register || item.0 == WorkloadTable::FailoverCounter => {
                let Some((found, version)) = self.read(item).await else { return };
                let value = if is_register { value } else { Some(found.unwrap_or(0) + 1) };
                let condition = found.map_or(Condition::Absent, |_| Condition::version(version));
                self.write(item, KeyAction::Swap(found, value), Some(condition)).await
            }
            5 if is_register => {
                let other = (item.0, item.1 + 1);
                let next = Some(self.workload.next_number());
                let calls = [(item, KeyAction::Write(value)), (other, KeyAction::Write(next))];
                self.write_all(&calls, None).await
            }
            0..7 => self.put(item).await,
            _ => self.read(item).await.is_some(),
        };
    }

    /// Makes the usual write of the table. Returns whether it was decided.
    async fn put(&mut self, item: WorkloadKey) -> bool {
        let value = Some(self.workload.next_number());
        match item.0 {
            table if table.is_written_once() => {
                self.write(item, KeyAction::Swap(None, value), Some(Condition::Absent)).await
            }
            table if table.is_counter() => self.write(item, KeyAction::Increment, None).await,
            _ => self.write(item, KeyAction::Write(value), None).await,
        }
    }

    async fn read(&mut self, item: WorkloadKey) -> Option<(Value, VersionVector)> {
        if item.0 == WorkloadTable::FailoverCounter && self.random.one_in(4) {
            self.read_bounded(item).await;
        }
        let began_us = self.workload.wire.now_us();
        let level = item.0.read_level(&self.workload.plan);
        let kind = ClientOperation::Read { table: item.0.name(), key: key_of(item) };
        let SimulatedReply::Read { shown, context, .. } = self.send(level, kind).await else {
            return None;
        };
        // The world has checked that a client wrote this text.
        let value = shown.first().and_then(|text| text.parse().ok());
        self.record(&[(item, KeyAction::Read(value))], began_us, Some(self.workload.wire.now_us()));
        let is_strong = level == Consistency::Strong;
        self.workload.record_path(if is_strong {
            PathKind::StrongRead
        } else {
            PathKind::QuorumRead
        });
        Some((value, context))
    }

    /// A bounded read may show a write that becomes void, so it stays out of the timeline.
    async fn read_bounded(&mut self, item: WorkloadKey) {
        let StrategiesWorkload { wire, bounded_reads, .. } = self.workload;
        let bound_ms = Consistency::Bounded.level().staleness_ms_max().unwrap_or_default();
        let began_us = wire.now_us().saturating_sub(bound_ms * 1_000);
        let kind = ClientOperation::Read { table: item.0.name(), key: key_of(item) };
        if let SimulatedReply::Read { shown, .. } = self.send(Consistency::Bounded, kind).await {
            let action = KeyAction::Read(shown.first().and_then(|text| text.parse().ok()));
            bounded_reads
                .borrow_mut()
                .push((item, TimedCall { action, began_us, ended_us: Some(wire.now_us()) }));
        }
    }

    /// Returns whether the write was decided.
    async fn write(
        &mut self,
        item: WorkloadKey,
        action: KeyAction,
        condition: Option<Condition>,
    ) -> bool {
        self.write_all(&[(item, action)], condition).await
    }

    /// Writes items of one table as one change. Only a single item may have a condition.
    ///
    /// Where one region decides, all attempts are one call. Elsewhere each unanswered attempt may take effect
    /// by itself.
    async fn write_all(
        &mut self,
        calls: &[(WorkloadKey, KeyAction)],
        condition: Option<Condition>,
    ) -> bool {
        let StrategiesWorkload { plan, wire, .. } = self.workload;
        let (item, action) = calls[0];
        let write = |&(item, action): &(WorkloadKey, KeyAction)| {
            let operation = match action {
                _ if item.0.is_counter() => Operation::Increment(1),
                KeyAction::Write(Some(value)) | KeyAction::Swap(_, Some(value)) => {
                    Operation::Put(JsonText::from_checked(value.to_string().as_str()))
                }
                _ => Operation::Delete,
            };
            let table = item.0.name().to_owned();
            let condition = condition.clone();
            ItemWrite {
                table,
                key: key_of(item),
                operation,
                condition,
                ttl: tombolo_replication::request::Ttl::Unnamed,
            }
        };
        let writes = calls.iter().map(write).collect();
        let name = u128::from(self.workload.next_number()).to_le_bytes();
        let named = IdempotentRequest { key: IdempotencyKeyHash(name), hash: RequestHash(name) };
        let named = self.random.one_in(2).then_some(named);
        let is_global =
            item.0 == WorkloadTable::Claims && plan.weakening != Some(Weakening::LocalClaims);
        let kind = ClientOperation::Write { writes, returns: Returns::Value, named, is_global };
        let began_us = wire.now_us();
        let mut is_unanswered = false;
        for _ in 0..named.map_or(1, |_| ATTEMPTS_MAX) {
            match (self.send(Consistency::Session, kind.clone()).await, action) {
                (SimulatedReply::Wrote { .. }, _) => {
                    if is_global {
                        self.workload.record_path(PathKind::ClaimGranted);
                    }
                    self.record(calls, began_us, Some(wire.now_us()));
                    return true;
                }
                (SimulatedReply::Refused(ErrorCode::VersionMismatch), KeyAction::Swap(from, _)) => {
                    self.record(
                        &[(item, KeyAction::Mismatch(from))],
                        began_us,
                        Some(wire.now_us()),
                    );
                    return true;
                }
                (reply, _) => {
                    if matches!(reply, SimulatedReply::Unknown) {
                        self.workload.record_path(PathKind::WriteUnconfirmed);
                        is_unanswered = item.0.has_one_decider();
                        if !is_unanswered {
                            self.record(calls, began_us, None);
                        }
                    }
                    // A repetition may go to any region.
                    if self.random.one_in(2) {
                        self.region = self.random.index(plan.regions);
                    }
                    sleep(RETRY).await;
                }
            }
        }
        if is_unanswered {
            self.record(calls, began_us, None);
        }
        false
    }

    async fn send(&mut self, level: Consistency, kind: ClientOperation) -> SimulatedReply {
        let session = self.session.clone().unwrap_or_default();
        let reply = self.workload.send(self.region, session, level, kind).await;
        if let (
            Some(session),
            SimulatedReply::Read { session: updated, .. }
            | SimulatedReply::Wrote { session: updated, .. },
        ) = (&mut self.session, &reply)
        {
            session.clone_from(updated);
        }
        reply
    }

    fn record(&self, calls: &[(WorkloadKey, KeyAction)], began_us: u64, ended_us: Option<u64>) {
        let mut timelines = self.workload.timelines.borrow_mut();
        for &(item, action) in calls {
            timelines.entry(item).or_default().0.push(TimedCall { action, began_us, ended_us });
        }
    }
}

fn key_of((_, key): WorkloadKey) -> Key {
    short_key(&key.to_string())
}
