//! A field is declared as a counter while all regions write it: texts before they hear of that, and numbers after.
//!
//! Each write also leaves a receipt with its amount. The counter must end as the sum of the receipts, so conversions add
//! up and no late text hides an increment. A text that nobody has overwritten must be shown, or leave a conflict.

use core::cell::RefCell;
use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::{join, join_all};
use serde_json::{Map, Value, json};
use tokio::time::sleep;
use tombolo_datatypes::{DataType, Fields, Operation};
use tombolo_replication::leader::{Condition, TableCommand, TableOperation};
use tombolo_replication::request::{ErrorCode, ItemWrite, WriteOptions};
use tombolo_replication::{Consistency, Reconfiguration, Schema, Strategy, TableName};
use tombolo_resolvers::ResolverKind;

use super::{Application, values, write};
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::request::{ClientOperation, ClusterCommand};

pub(super) const POLLS: &str = "polls";
const ROUNDS: u64 = 6;
/// The writes of each region in one round.
const VOTES: usize = 8;
/// The number that replaces a text.
const CONVERTED: u64 = 100;

/// One item, with a field of its own.
#[derive(Debug, Default)]
struct Poll {
    key: u64,
    /// The receipts of the acknowledged writes.
    acknowledged: RefCell<BTreeSet<String>>,
    /// The receipts that a client had read when it set the field.
    overwritten: RefCell<BTreeSet<String>>,
}

impl Application<'_> {
    pub(super) async fn declare_fields(self) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(plan.seed ^ 0xdec1_a7ed);
        let documents = (DataType::Document, ResolverKind::Merge);
        self.define(POLLS, documents, (Strategy::MultiLeader, schema(0)), &mut random).await?;
        let mut polls = Vec::new();
        for key in (0..ROUNDS).take_while(|_| !self.0.is_healed()) {
            let poll = Poll { key, ..Poll::default() };
            let voters =
                (0..plan.regions).map(|region| self.vote(region, &poll, random.next_u64()));
            let voters = join_all(voters);
            join(voters, self.declare(key, &mut random)).await.1?;
            polls.push(poll);
            sleep(Duration::from_millis(random.below(plan.run_ms / ROUNDS))).await;
        }
        if self.0.wait_until_quiet().await?.regions_with_losses == 0 {
            for poll in polls {
                self.check_poll(random.index(plan.regions), &poll).await?;
            }
        }
        Ok(())
    }

    /// Declares the field of the poll `key`. The condition keeps a delayed call from undoing a later one.
    async fn declare(self, key: u64, random: &mut Random) -> Result<(), Violation> {
        let Ok(name) = TableName::new(POLLS) else { unreachable!("a plain name") };
        let schema = Arc::new(schema(key + 1));
        loop {
            let region = random.index(self.0.plan.regions);
            let found = self.call_region(region, async |region| {
                Ok(region.data().view().catalog().by_name(POLLS).cloned())
            });
            if let Some(Ok(Some(table))) = found.await {
                if table.shape.schema == schema {
                    return Ok(());
                }
                let schema = Arc::clone(&schema);
                let change = Reconfiguration::Schema { schema, strategy: None, consistency: None };
                let command = ClusterCommand::Table(TableCommand {
                    name: name.clone(),
                    operation: TableOperation::Reconfigure(Box::new(change)),
                    condition: Some(Condition::version(table.version())),
                    request: None,
                });
                self.send(region, ClientOperation::ClusterCommand(command)).await;
            }
            self.0.wait_to_retry(POLLS, region).await?;
        }
    }

    async fn vote(self, region: RegionIndex, poll: &Poll, seed: u64) {
        let mut random = Random::new(seed);
        for _ in 0..VOTES {
            sleep(Duration::from_millis(random.below(150))).await;
            self.vote_once(region, poll).await;
        }
    }

    /// Writes a text. If the region has the declaration, it increments instead, or else converts the field.
    async fn vote_once(self, region: RegionIndex, poll: &Poll) {
        let Some(Ok(item)) = self.get(region, POLLS, poll.key, Consistency::Eventual).await else {
            return;
        };
        let seen = receipts(&values(&item).pop().unwrap_or_default());
        let unchanged =
            if item.value.is_some() { Condition::version(item.version) } else { Condition::Absent };
        let receipt = self.0.next_number().to_string();
        let field = pointer(poll.key);
        for (name, operand) in
            [("set", json!(receipt)), ("increment", json!(1)), ("set", json!(CONVERTED))]
        {
            let patch =
                json!({name: {&field: operand}, "merge": {"receipts": {&receipt: operand}}});
            let patch = write(POLLS, poll.key, Operation::Patch(super::json(&patch.to_string())));
            let patch = ItemWrite { condition: Some(unchanged.clone()), ..patch };
            match self.write_one(region, patch, WriteOptions::default()).await {
                Some(Err(failure))
                    if matches!(
                        failure.code,
                        ErrorCode::WrongValue | ErrorCode::WrongTypeOperation
                    ) =>
                {
                    continue;
                }
                Some(Ok(_)) => poll.acknowledged.borrow_mut().extend([receipt]),
                Some(Err(_)) | None => {}
            }
            if name == "set" {
                poll.overwritten.borrow_mut().extend(seen.keys().cloned());
            }
            return;
        }
    }

    async fn check_poll(self, region: RegionIndex, poll: &Poll) -> Result<(), Violation> {
        let item = loop {
            match self.get(region, POLLS, poll.key, Consistency::Eventual).await {
                Some(Ok(item)) => break item,
                _ => self.0.wait_to_retry(POLLS, region).await?,
            }
        };
        let value = values(&item).pop().unwrap_or_default();
        let shown = value.pointer(&pointer(poll.key)).unwrap_or(&Value::Null);
        let receipts = receipts(&value);
        let mut texts = receipts.values().filter_map(Value::as_str);
        let has_lost = texts.any(|text| shown != text && !poll.overwritten.borrow().contains(text));
        let has_all =
            poll.acknowledged.borrow().iter().all(|receipt| receipts.contains_key(receipt));
        let detail = format!("{poll:?} is {value}, with {} conflicts", item.conflicts);
        if !has_all || has_lost && item.conflicts == 0 {
            return Err(Invariant::I1.violated(detail));
        }
        let sum: u64 = receipts.values().filter_map(Value::as_u64).sum();
        if shown.as_u64().unwrap_or(0) != sum {
            return Err(Invariant::I3.violated(detail));
        }
        if sum >= 2 * CONVERTED {
            self.0.record_path(PathKind::ConversionsAdded);
        }
        if has_lost && sum > 0 {
            self.0.record_path(PathKind::PlainValueLost);
        }
        Ok(())
    }
}

fn pointer(key: u64) -> String {
    format!("/votes{key}")
}

fn receipts(poll: &Value) -> Map<String, Value> {
    poll["receipts"].as_object().cloned().unwrap_or_default()
}

/// Returns the schema in which the first `polls` have their counters. Its conflicts outlast the world.
fn schema(polls: u64) -> Schema {
    let declared: Value =
        (0..polls).map(|key| (pointer(key), json!({"type": "counter"}))).collect();
    let Ok(fields) = Fields::parse(&declared.to_string()) else {
        unreachable!("distinct counters")
    };
    Schema {
        fields,
        conflict_retention_s: Some(Schema::CONFLICT_RETENTION_S_MAX),
        ..Schema::default()
    }
}
