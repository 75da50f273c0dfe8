//! A lease that is renewed in time has never lapsed, so no `strong` read may miss it.
//!
//! The holder renews each lease shortly before its deadline. Readers ask meanwhile, and wait for the home's confirmation
//! until after that deadline.

use core::time::Duration;

use futures_util::future::{join, join_all};
use tokio::time::{Instant, sleep, sleep_until};
use tombolo_datatypes::Operation;
use tombolo_replication::Consistency;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Guarantees, ItemWrite, Ttl, WriteOptions};

use super::{Application, json, write};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// Registers in the group of the bank.
pub(super) const LEASES: &str = "leases";

const TTL_MS: u64 = 1_200;
/// The renewal is sent up to this long before the deadline.
const RENEWAL_LEAD_MS_MAX: u64 = 40;
/// A read is sent up to this long before the deadline: a round trip for the epoch, and part of one for the writes.
const READ_LEAD_MS_MAX: u64 = 400;
const READERS: usize = 4;

impl Application<'_> {
    /// Takes and renews leases until the world heals.
    pub(super) async fn hold_leases(self, seed: u64) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(seed);
        while !self.0.is_healed() {
            if let Some(home) = self.home_of_bank(random.index(plan.regions)).await {
                self.hold_lease(home, &mut random).await?;
            }
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }

    async fn hold_lease(self, home: RegionIndex, random: &mut Random) -> Result<(), Violation> {
        let key = self.0.next_number();
        let lease = |condition, ttl| ItemWrite {
            condition: Some(condition),
            ttl,
            ..write(LEASES, key, Operation::Put(json("true")))
        };
        let deadline = Instant::now() + Duration::from_millis(TTL_MS);
        let taking = lease(Condition::Absent, Ttl::After(TTL_MS));
        if !matches!(self.write_one(home, taking, WriteOptions::default()).await, Some(Ok(_))) {
            return Ok(());
        }
        let mut before = |ms_max| deadline - Duration::from_millis(random.below(ms_max));
        let renewal_at = before(RENEWAL_LEAD_MS_MAX);
        let renewal = async {
            sleep_until(renewal_at).await;
            let renewal = lease(Condition::Present, Ttl::Never);
            self.write_one(home, renewal, WriteOptions::default()).await
        };
        let reads = (0..READERS).map(|_| self.is_missed(home, key, before(READ_LEAD_MS_MAX)));
        let (renewed, missed) = join(renewal, join_all(reads)).await;
        if !matches!(renewed, Some(Ok(_))) {
            return Ok(());
        }
        // A wrong clock can revive a lease, and so can the loss of its copies.
        if missed.contains(&true) {
            let incidents = self.0.survey().await.incidents;
            if incidents.has_wrong_clock || incidents.has_undone_confirmed_write {
                return Ok(());
            }
            let detail = format!("a strong read missed lease {key}, which was renewed in time");
            return Err(Invariant::Linearizable.violated(detail));
        }
        self.0.record_path(PathKind::LeaseRenewed);
        Ok(())
    }

    /// Returns true if a `strong` read that is sent `at` that time finds no lease.
    async fn is_missed(self, region: RegionIndex, key: u64, at: Instant) -> bool {
        sleep_until(at).await;
        // A read of many items waits until all writes of its view are confirmed.
        let reads = [(LEASES.to_owned(), short_key(&key.to_string()))];
        let strong = Guarantees { consistency: Some(Consistency::Strong), ..Guarantees::default() };
        let read = self.call(region, async move |client| client.read_many(&reads, strong).await);
        matches!(read.await, Some(Ok(items)) if items[0].value.is_none())
    }
}
