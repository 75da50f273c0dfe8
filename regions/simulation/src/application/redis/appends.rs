//! A reply that goes to the wrong connection, or rests on an outdated read, looks like any other.
//!
//! So these clients only append to lists that one leader at a time decides. If `RPUSH log 17` replies 4, the fourth
//! element must be 17 for ever. A refused number must be missing, and none may be there twice.
//!
//! Bursts of connections meet combining, and their long units overtake each other. Watchers go from region to region
//! faster than their own writes.

use core::cell::RefCell;
use core::iter::zip;
use core::time::Duration;
use std::collections::BTreeMap;

use futures_util::future::{join_all, try_join, try_join_all};
use tokio::time::sleep;
use tombolo_redis_executor::Unit;
use tombolo_resp::Reply;

use super::{AT_HOME, MERGED, command, execute, invocation, numbers, transaction};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::redis_server::SimulatedRedis;
use crate::survey::WorldSurvey;

/// The connections that send their pipelines at the same moment.
const BURST_CONNECTIONS: usize = 3;

/// One push in this many is too long for the leader.
const PUSHES_PER_LONG_ONE: u64 = 4;

/// The clients that use `WATCH`.
const WATCHERS: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum AppendedList {
    /// Only the given region appends to the list.
    OfRegion(RegionIndex),
    /// The bursts of all regions append to it.
    AtHome,
    /// The watchers append to the list.
    Watched,
}

/// A client's knowledge of its push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PushOutcome {
    /// The number has this position, from 1.
    At(i64),
    Refused,
    Unknown,
}

/// The replies to a watcher.
struct WatchedPush {
    length: i64,
    exec: Reply,
}

/// The state that the clients share.
pub(super) struct Appends<'a> {
    application: Application<'a>,
    /// The outcome of each number that was sent.
    pushes: RefCell<BTreeMap<AppendedList, BTreeMap<u64, PushOutcome>>>,
}

impl<'a> Appends<'a> {
    pub(super) fn new(application: Application<'a>) -> Self {
        Self { application, pushes: RefCell::default() }
    }

    /// Runs until the world heals. A loss of data would shift the positions, so such worlds run nothing.
    pub(super) async fn run(&self, seed: u64) -> Result<(), Violation> {
        let plan = &self.application.0.plan;
        if plan.may_lose_data() {
            return Ok(());
        }
        let mut random = Random::new(seed);
        let bursts = try_join_all(
            (0..plan.regions).map(|region| self.send_bursts(region, random.next_u64())),
        );
        let watchers = try_join_all((0..WATCHERS).map(|_| self.watch(random.next_u64())));
        try_join(bursts, watchers).await.map(drop)
    }

    async fn send_bursts(&self, region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        while !self.application.0.is_healed() {
            self.application.think(10, &mut random).await;
            let list = if random.one_in(3) {
                AppendedList::AtHome
            } else {
                AppendedList::OfRegion(region)
            };
            let mut numbers = Vec::new();
            let mut pipelines = vec![Vec::new(); BURST_CONNECTIONS];
            for pipeline in &mut pipelines {
                for _ in 0..=random.below(2) {
                    let number = self.begin_push(list);
                    numbers.push(number);
                    pipeline.push(list.random_push(number, &mut random));
                }
            }
            let answer = self.application.in_process(region, async move |api| {
                let connection =
                    async |units| execute(&mut api.redis.connect(list.database()), units).await;
                join_all(pipelines.iter().cloned().map(connection)).await
            });
            let mut numbers = numbers.into_iter();
            for replies in answer.await.unwrap_or_default() {
                let mut positions = Vec::new();
                for (reply, number) in zip(&replies, &mut numbers) {
                    if let PushOutcome::At(position) = self.record(list, number, reply)? {
                        positions.push(position);
                    }
                }
                if !positions.is_sorted() {
                    return Err(
                        Invariant::I7.violated(format!("a pipeline on {list:?} got {replies:?}"))
                    );
                }
            }
        }
        Ok(())
    }

    async fn watch(&self, seed: u64) -> Result<(), Violation> {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        while !workload.is_healed() {
            self.application.think(6, &mut random).await;
            let region = random.index(workload.plan.regions);
            let pause = Duration::from_millis(random.pick([0, 0, 20, 500]));
            if let PushOutcome::At(position) = self.transact(region, pause, 0).await? {
                // Only a majority has confirmed the push, so some other region may still lack it.
                let others = (0..workload.plan.regions).filter(|other| *other != region);
                try_join_all(others.map(|other| self.transact(other, Duration::ZERO, position)))
                    .await?;
            }
        }
        Ok(())
    }

    /// Pushes to the watched list. A region that shows less than `known_length` lags.
    async fn transact(
        &self,
        region: RegionIndex,
        pause: Duration,
        known_length: i64,
    ) -> Result<PushOutcome, Violation> {
        let workload = self.application.0;
        let number = self.begin_push(AppendedList::Watched);
        let answer = self
            .application
            .in_process(region, async move |api| push_watched(&api.redis, number, pause).await);
        let Some(WatchedPush { length, exec }) = answer.await.flatten() else {
            return Ok(PushOutcome::Unknown);
        };
        let outcome = self.record(AppendedList::Watched, number, &exec)?;
        if let PushOutcome::At(position) = outcome {
            if position != length + 1 {
                let detail =
                    format!("{number} is at {position}, after a watched length of {length}");
                return Err(Invariant::Linearizable.violated(detail));
            }
            workload.record_path(PathKind::WatchCommitted);
        } else if length < known_length && !matches!(exec, Reply::Error(_)) {
            workload.record_path(PathKind::LaggingWatchAborted);
        }
        Ok(outcome)
    }

    /// Returns a new number for `list`.
    fn begin_push(&self, list: AppendedList) -> u64 {
        let number = self.application.0.next_number();
        self.pushes.borrow_mut().entry(list).or_default().insert(number, PushOutcome::Unknown);
        number
    }

    fn record(
        &self,
        list: AppendedList,
        number: u64,
        reply: &Reply,
    ) -> Result<PushOutcome, Violation> {
        let outcome = match reply {
            Reply::Integer(position) => PushOutcome::At(*position),
            Reply::Array(replies) if let Some(Reply::Integer(position)) = replies.last() => {
                PushOutcome::At(*position)
            }
            Reply::Error(line) if line.starts_with("UNCONFIRMED") => PushOutcome::Unknown,
            Reply::Error(_) => PushOutcome::Refused,
            Reply::Null | Reply::NullArray if list == AppendedList::Watched => PushOutcome::Refused,
            _ => return Err(Invariant::I3.violated(format!("the push of {number} got {reply:?}"))),
        };
        self.application.0.log(format!("the push of {number} to {list:?} gets {reply:?}"));
        self.pushes.borrow_mut().entry(list).or_default().insert(number, outcome);
        Ok(outcome)
    }

    /// Compares the final lists with the replies.
    pub(super) async fn check(&self, survey: &WorldSurvey) -> Result<(), Violation> {
        for (list, pushes) in self.pushes.take() {
            let value =
                self.application.common_redis_value(list.database(), &list.key(), survey).await?;
            if !survey.has_partial_streams && survey.regions_with_losses == 0 {
                list.check(pushes, &numbers(&value))?;
                self.application.0.record_path(PathKind::RedisRepliesCompared);
            }
        }
        Ok(())
    }
}

/// Sends `WATCH`, `LLEN`, and a transaction that pushes `number`. Returns `None` if it fails before the transaction.
async fn push_watched(
    server: &SimulatedRedis,
    number: u64,
    pause: Duration,
) -> Option<WatchedPush> {
    let key = AppendedList::Watched.key();
    let mut client = server.connect(AT_HOME);
    client.watch(&[key.as_bytes().into()]).await.ok()?;
    sleep(pause).await;
    let replies = execute(&mut client, vec![command(&format!("LLEN {key}"))]).await;
    let [Reply::Integer(length)] = replies[..] else { return None };
    sleep(pause).await;
    let exec = match client.exec(AT_HOME, vec![invocation(&format!("RPUSH {key} {number}"))]).await
    {
        Ok(replies) => Reply::Array(replies),
        Err(refusal) => refusal,
    };
    Some(WatchedPush { length, exec })
}

impl AppendedList {
    fn database(self) -> usize {
        if matches!(self, Self::OfRegion(_)) { MERGED } else { AT_HOME }
    }

    fn key(self) -> String {
        match self {
            Self::OfRegion(region) => format!("log:{region}"),
            Self::AtHome => "log".to_owned(),
            Self::Watched => "watched".to_owned(),
        }
    }

    fn random_push(self, number: u64, random: &mut Random) -> Unit {
        let push = format!("RPUSH {} {number}", self.key());
        if random.one_in(PUSHES_PER_LONG_ONE) {
            // Any scan is too long for the leader.
            transaction(&["KEYS log*", &push])
        } else {
            command(&push)
        }
    }

    fn check(self, mut pushes: BTreeMap<u64, PushOutcome>, shown: &[u64]) -> Result<(), Violation> {
        let fail = |invariant: Invariant, what: String| {
            Err(invariant.violated(format!("the list {} {what}: {shown:?}", self.key())))
        };
        for (position, number) in zip(1.., shown) {
            match pushes.remove(number) {
                None => return fail(Invariant::I3, format!("has {number} too often")),
                Some(PushOutcome::Refused) => return fail(Invariant::I10, format!("has {number}")),
                Some(PushOutcome::At(replied)) if replied != position => {
                    return fail(
                        Invariant::Linearizable,
                        format!("has {number} at {position}, not {replied}"),
                    );
                }
                Some(PushOutcome::At(_) | PushOutcome::Unknown) => {}
            }
        }
        match pushes.iter().find(|(_, outcome)| matches!(outcome, PushOutcome::At(_))) {
            Some((number, _)) => fail(Invariant::I1, format!("lacks {number}")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_must_match_every_reply() {
        let pushes =
            [(7, PushOutcome::At(1)), (8, PushOutcome::Unknown), (9, PushOutcome::Refused)];
        let broken = |shown: &[u64]| {
            let violation = AppendedList::AtHome.check(pushes.into(), shown).err()?;
            Some(violation.invariant)
        };
        assert_eq!(broken(&[7]), None);
        assert_eq!(broken(&[7, 8]), None);
        assert_eq!(broken(&[8]), Some(Invariant::I1));
        assert_eq!(broken(&[7, 8, 8]), Some(Invariant::I3));
        assert_eq!(broken(&[7, 9]), Some(Invariant::I10));
        assert_eq!(broken(&[8, 7]), Some(Invariant::Linearizable));
    }
}
