//! Regions must give a stream's entries different ids, and a group must deliver each entry once, whichever fails.
//!
//! Without a home, these clients add numbers and delete the oldest entry. With one, they add numbers and consume them.

use core::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::redis::stream::StreamId;
use tombolo_redis_executor::Unit;
use tombolo_resp::Reply;

use super::{AT_HOME, MERGED, command, transaction};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::redis_server::strings;
use crate::survey::WorldSurvey;

/// The effects of the acknowledged commands on one stream.
#[derive(Default)]
struct KnownEntries {
    added: BTreeMap<u64, StreamId>,
    /// The entries that a client has tried to delete.
    targeted: BTreeSet<StreamId>,
    deleted: BTreeSet<StreamId>,
    delivered: BTreeSet<StreamId>,
}

pub(super) struct StreamClients<'a> {
    application: Application<'a>,
    /// The stream of each database.
    known: [RefCell<KnownEntries>; 2],
}

impl<'a> StreamClients<'a> {
    pub(super) fn new(application: Application<'a>) -> Self {
        Self { application, known: Default::default() }
    }

    fn databases(&self) -> &'static [usize] {
        if self.application.0.plan.may_lose_data() { &[MERGED] } else { &[MERGED, AT_HOME] }
    }

    /// Runs one client for each database and region, until the world heals.
    pub(super) async fn run(&self, seed: u64) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        let mut clients = Vec::new();
        for database in self.databases() {
            for region in 0..self.application.0.plan.regions {
                clients.push(self.work(*database, region, random.next_u64()));
            }
        }
        try_join_all(clients).await.map(drop)
    }

    async fn work(&self, database: usize, region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        while !self.application.0.is_healed() {
            self.application.think(12, &mut random).await;
            if !random.one_in(3) {
                let number = self.application.0.next_number();
                let add = command(&format!("XADD stream * n {number}"));
                if let [id] = ids(&self.ask(database, region, add).await)[..] {
                    self.known[database].borrow_mut().added.insert(number, id);
                }
            } else if database == MERGED {
                self.delete_oldest(region).await;
            } else {
                self.consume(region).await?;
            }
        }
        Ok(())
    }

    async fn delete_oldest(&self, region: RegionIndex) {
        let oldest = self.ask(MERGED, region, command("XRANGE stream - + COUNT 1")).await;
        let [id] = ids(&oldest)[..] else { return };
        self.known[MERGED].borrow_mut().targeted.insert(id);
        if self.ask(MERGED, region, command(&format!("XDEL stream {id}"))).await
            == Reply::Integer(1)
        {
            self.known[MERGED].borrow_mut().deleted.insert(id);
        }
    }

    /// Nothing is acknowledged, so the pending entries must be all those up to the last delivered one.
    async fn consume(&self, region: RegionIndex) -> Result<(), Violation> {
        let unit = transaction(&[
            "XGROUP CREATE stream group 0 MKSTREAM",
            &format!("XREADGROUP GROUP group {region} COUNT 2 STREAMS stream >"),
            "XPENDING stream group - + 1000000",
            "XRANGE stream - +",
        ]);
        let Reply::Array(replies) = self.ask(AT_HOME, region, unit).await else { return Ok(()) };
        let [delivered, pending, entries] = [1, 2, 3].map(|nth| ids(&replies[nth]));
        if !entries.starts_with(&pending) || !pending.ends_with(&delivered) {
            let detail = format!("a group got {delivered:?}, and has {pending:?} of {entries:?}");
            return Err(Invariant::Linearizable.violated(detail));
        }
        for id in delivered {
            if !self.known[AT_HOME].borrow_mut().delivered.insert(id) {
                return Err(Invariant::Linearizable.violated(format!("{id} is delivered twice")));
            }
            self.application.0.record_path(PathKind::DeliveredToGroup);
        }
        Ok(())
    }

    /// Returns nil if the region does not answer.
    async fn ask(&self, database: usize, region: RegionIndex, unit: Unit) -> Reply {
        let answer = self.application.in_process(region, async move |api| {
            api.redis.connect(database).execute_one(database, unit.clone()).await
        });
        answer.await.unwrap_or(Reply::Null)
    }

    /// Compares the final streams with the replies.
    pub(super) async fn check(&self, survey: &WorldSurvey) -> Result<(), Violation> {
        for &database in self.databases() {
            let value = self.application.common_redis_value(database, "stream", survey).await?;
            if !survey.has_partial_streams && survey.regions_with_losses == 0 {
                self.known[database].borrow().check(&value)?;
                self.application.0.record_path(PathKind::RedisStreamCompared);
            }
        }
        Ok(())
    }
}

impl KnownEntries {
    fn check(&self, value: &serde_json::Value) -> Result<(), Violation> {
        let fail = |invariant: Invariant, what: String| {
            Err(invariant.violated(format!("a Redis stream {what}: {value}")))
        };
        let parse = |entry: &serde_json::Value| {
            let id = StreamId::parse(entry["id"].as_str()?.as_bytes())?;
            Some((id, entry["fields"][1].as_str()?.parse::<u64>().ok()?))
        };
        let shown: Vec<_> = value.as_array().into_iter().flatten().filter_map(parse).collect();
        let numbers: BTreeSet<&u64> = shown.iter().map(|(_, number)| number).collect_few();
        if !shown.is_sorted() || numbers.len() < shown.len() {
            return fail(Invariant::I12, "is out of order, or has a number twice".to_owned());
        }
        if let Some((id, _)) = shown.iter().find(|(id, _)| self.deleted.contains(id)) {
            return fail(Invariant::I4, format!("has the deleted {id}"));
        }
        let mut given = BTreeSet::new();
        for (&number, &id) in &self.added {
            if !given.insert(id) || !self.targeted.contains(&id) && !shown.contains(&(id, number)) {
                return fail(Invariant::I1, format!("lacks {number} at {id}"));
            }
        }
        Ok(())
    }
}

fn ids(reply: &Reply) -> Vec<StreamId> {
    strings(reply).iter().filter_map(|string| StreamId::parse(string)).collect()
}
