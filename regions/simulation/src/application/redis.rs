//! Redis clients add numbers to a hash and to lists, pop them, take a lock, and delete the keys.
//!
//! Every number is added once. The same change increments a field of the hash, which must thus count the others.

mod script;

use core::cell::RefCell;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use tokio::time::sleep;
use tombolo_datatypes::DataType;
use tombolo_datatypes::redis::Kind;
use tombolo_replication::request::Guarantees;
use tombolo_replication::{Acks, LeaderFollower, Schema, SemiSync, Strategy};
use tombolo_resolvers::ResolverKind;

pub(crate) use self::script::ScriptHandler;
use self::script::{COUNT, Command, REMOVED, Script};
use super::{Application, values};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::survey::Survey;

const MERGED: &str = "redis-0";
const AT_HOME: &str = "redis-1";

/// A client moves the home once in this many commands, on average.
const COMMANDS_PER_MOVE: u64 = 100;

/// A table, and the kind that names a key in it.
type Place = (&'static str, Kind);

const PLACES: [Place; 4] =
    [(MERGED, Kind::Hash), (MERGED, Kind::List), (AT_HOME, Kind::List), (AT_HOME, Kind::String)];

/// The acknowledged commands.
#[derive(Default)]
struct Model {
    added: BTreeMap<u64, (Place, RegionIndex)>,
    /// In the end, it also gets the removals whose replies were lost.
    removed: BTreeSet<u64>,
    /// True if a command has found a wrong count.
    is_miscounted: bool,
}

/// The state that the clients share.
pub(super) struct RedisClients<'a> {
    application: Application<'a>,
    model: RefCell<Model>,
}

impl<'a> RedisClients<'a> {
    pub(super) fn new(application: Application<'a>) -> Self {
        Self { application, model: RefCell::default() }
    }

    pub(super) async fn run_and_check(&self) -> Result<(), Violation> {
        let workload = self.application.0;
        let plan = &self.application.0.plan;
        let mut random = Random::new(plan.seed ^ 0x4ed1_5c11);
        let led = Strategy::LeaderFollower(LeaderFollower {
            home: random.pick(&workload.names),
            acks: Acks::SemiSync(SemiSync { followers: plan.regions / 2 }),
            failover_after_ms: Some(1_500),
            group: None,
        });
        let places = if plan.loses_data() { &PLACES[..2] } else { &PLACES };
        for ((table, _), strategy) in places[1..].iter().zip([Strategy::MultiLeader, led]) {
            let redis = (DataType::Redis, ResolverKind::Merge);
            let settings = (strategy, Schema::default());
            self.application.define(table, redis, settings, &mut random).await?;
        }
        let mut clients = Vec::new();
        for place in places {
            clients.extend((0..plan.regions).map(|it| self.work(*place, it, random.next_u64())));
        }
        try_join_all(clients).await?;
        let survey = workload.wait_until_quiet().await?;
        for place in places {
            let value = self.common_value(*place, &survey).await?;
            let removed = numbers(&self.common_value((place.0, REMOVED), &survey).await?);
            self.model.borrow_mut().removed.extend(removed);
            if !survey.has_partial_streams {
                self.check(*place, &value, &survey)?;
            }
        }
        Ok(())
    }

    async fn work(&self, place: Place, region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        let (table, kind) = place;
        while !workload.is_healed() {
            sleep(Duration::from_millis(1 + random.below(4 * workload.plan.think_ms))).await;
            if table == AT_HOME && random.one_in(COMMANDS_PER_MOVE) {
                self.application.move_home(table, &mut random).await;
            }
            let command = match random.below(12) {
                0 => Command::Delete,
                1..5 if kind != Kind::Hash => Command::Pop,
                _ => Command::Add(workload.next_number()),
            };
            let script = Script::new(kind, command);
            let answer =
                self.application.call(region, async move |it| script.send(it, table).await);
            let Some(Ok(Some(reply))) = answer.await else { continue };
            let mut model = self.model.borrow_mut();
            model.is_miscounted |= reply.is_miscounted;
            if let Some(number) = reply.added {
                model.added.insert(number, (place, region));
                if kind == Kind::String && reply.is_forwarded {
                    workload.record_path(PathKind::LockedThroughPeer);
                }
            }
            for number in reply.removed {
                let is_first = model.removed.insert(number);
                if table == AT_HOME && !is_first {
                    return Err(
                        Invariant::Linearizable.violated(format!("{number} is removed twice"))
                    );
                } else if place == (AT_HOME, Kind::List) {
                    workload.record_path(PathKind::PoppedAtHome);
                }
            }
        }
        Ok(())
    }

    /// Returns the value that all members show.
    async fn common_value(
        &self,
        (table, kind): Place,
        survey: &Survey,
    ) -> Result<serde_json::Value, Violation> {
        let mut first = None;
        for region in &survey.members {
            let value = loop {
                let answer = self.application.call(*region, async move |client| {
                    client.get(table, &short_key(kind.name()), None, Guarantees::default()).await
                });
                match answer.await {
                    Some(Ok(found)) => break values(&found.item).pop().unwrap_or_default(),
                    _ => self.application.0.wait_to_retry(table, *region).await?,
                }
            };
            if value != *first.get_or_insert_with(|| value.clone()) {
                return Err(
                    Invariant::Resolved.violated(format!("{table} has {value} and {first:?}"))
                );
            }
        }
        Ok(first.unwrap_or_default()["value"].take())
    }

    fn check(
        &self,
        place: Place,
        value: &serde_json::Value,
        survey: &Survey,
    ) -> Result<(), Violation> {
        let Model { added, removed, is_miscounted } = &*self.model.borrow();
        let fail = |invariant: Invariant, what: &str| {
            Err(invariant.violated(format!("{place:?} {what}: {value}")))
        };
        let shown = numbers(value);
        if *is_miscounted
            || value.is_object() && value[COUNT].as_str() != Some(&shown.len().to_string())
        {
            return fail(Invariant::I3, "has or had a wrong count");
        } else if survey.regions_with_losses > 0 {
            return Ok(());
        }
        let mut latest = BTreeMap::new();
        for number in &shown {
            let before = added.get(number).and_then(|(_, region)| latest.insert(region, number));
            if removed.contains(number) {
                return fail(Invariant::I4, &format!("has the removed {number}"));
            } else if value.is_array() && before >= Some(number) {
                return fail(Invariant::I12, &format!("has {number} out of order"));
            }
        }
        for (number, (of, _)) in added {
            if *of == place && !removed.contains(number) && !shown.contains(number) {
                return fail(Invariant::I1, &format!("lacks {number}"));
            }
        }
        self.application.0.record_path(PathKind::RedisKeyCompared);
        Ok(())
    }
}

fn numbers(value: &serde_json::Value) -> Vec<u64> {
    let fields = value.as_object().into_iter().flat_map(|it| it.keys().map(String::as_str));
    let entries = value.as_array().into_iter().flatten().filter_map(|it| it.as_str());
    fields.chain(entries).chain(value.as_str()).filter_map(|it| it.parse().ok()).collect()
}
