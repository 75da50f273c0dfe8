//! All regions write the same few blocks of a bitmap and of a HyperLogLog, and no write may undo another.
//!
//! Each change also appends a number to a list. So the list tells which changes took effect, whatever became of
//! their replies, and the oracle computes both strings from it. Odd numbers also clear their region's previous bit.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use futures_util::future::try_join_all;
use tombolo_datatypes::redis::HyperLogLog;
use tombolo_redis_executor::Unit;

use super::{AT_HOME, MERGED, numbers, transaction};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::survey::WorldSurvey;

/// The bits of the first byte. They make the bitmap no text, so REST always shows it in base64.
const MARK_BITS: u64 = 8;

#[derive(Clone, Copy)]
pub(super) struct Blocks<'a>(pub(super) Application<'a>);

impl Blocks<'_> {
    fn databases(self) -> &'static [usize] {
        if self.0.0.plan.may_lose_data() { &[MERGED] } else { &[MERGED, AT_HOME] }
    }

    /// Runs one client for each database and region, until the world heals.
    pub(super) async fn run(self, seed: u64) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        let mut clients = Vec::new();
        for database in self.databases() {
            for region in 0..self.0.0.plan.regions {
                clients.push(self.work(*database, region, random.next_u64()));
            }
        }
        try_join_all(clients).await.map(drop)
    }

    async fn work(self, database: usize, region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let Self(application) = self;
        let mut random = Random::new(seed);
        let mut number = MARK_BITS + region as u64;
        while !application.0.is_healed() {
            application.think(12, &mut random).await;
            let cleared = self.cleared_by(number);
            let answer = application.in_process(region, async move |api| {
                api.redis.connect(database).execute_one(database, unit(number, cleared)).await
            });
            answer.await;
            number += application.0.plan.regions as u64;
        }
        Ok(())
    }

    fn cleared_by(self, number: u64) -> Option<u64> {
        let previous = number.checked_sub(self.0.0.plan.regions as u64)?;
        (number % 2 == 1 && previous >= MARK_BITS).then_some(previous)
    }

    /// Compares the final strings with the list.
    pub(super) async fn check(self, survey: &WorldSurvey) -> Result<(), Violation> {
        for &database in self.databases() {
            let applied = numbers(&self.0.common_redis_value(database, "marked", survey).await?);
            let bitmap = self.0.common_redis_value(database, "bitmap", survey).await?;
            let counted = self.0.common_redis_value(database, "counted", survey).await?;
            if applied.is_empty() || survey.has_partial_streams {
                continue;
            }
            let mut ones = BTreeSet::from([0]);
            let mut union = HyperLogLog::default();
            let mut shown = ones_of(&decoded(&bitmap));
            for &number in &applied {
                ones.insert(number);
                union.add(number.to_string().as_bytes());
                if let Some(cleared) = self.cleared_by(number) {
                    ones.remove(&cleared);
                }
            }
            if survey.regions_with_losses > 0 {
                // A region that has lost a 1 does not clear it, and a peer may still bring it back.
                for cleared in applied.iter().filter_map(|number| self.cleared_by(*number)) {
                    ones.remove(&cleared);
                    shown.remove(&cleared);
                }
            }
            if shown != ones {
                let wrong = &shown ^ &ones;
                return Err(Invariant::I1
                    .violated(format!("the bits {wrong:?} are wrong after {applied:?}")));
            }
            if decoded(&counted) != union.to_bytes() {
                return Err(Invariant::I1.violated(format!("{counted} does not count {applied:?}")));
            }
            self.0.0.record_path(PathKind::RedisBlocksCompared);
        }
        Ok(())
    }
}

fn unit(number: u64, cleared: Option<u64>) -> Unit {
    let mut lines = vec![
        format!("RPUSH marked {number}"),
        format!("BITFIELD bitmap SET u1 0 1 SET u1 {number} 1"),
        format!("PFADD counted {number}"),
    ];
    lines.extend(cleared.map(|offset| format!("SETBIT bitmap {offset} 0")));
    transaction(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Returns no bytes for a value that is not base64. The comparison then fails.
fn decoded(value: &serde_json::Value) -> Vec<u8> {
    value.as_str().and_then(|text| BASE64_STANDARD.decode(text).ok()).unwrap_or_default()
}

fn ones_of(bytes: &[u8]) -> BTreeSet<u64> {
    let bits = bytes.iter().flat_map(|byte| (0..8).map(move |bit| byte & (0x80 >> bit) != 0));
    (0..).zip(bits).filter_map(|(offset, is_set)| is_set.then_some(offset)).collect()
}
