//! A stock records what each replica has added to each share. The value is the floor plus all shares.
//!
//! Only its author writes a contribution, and its changes arrive in order. So the contribution of the side that has seen
//! more of them is the later one.

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::CounterId;
use crate::{DeltaHeader, Disputed, Repair};

/// The time in which a decrement loses half of its weight as demand.
const HALF_LIFE_MS: u64 = 10_000;

/// The shares of one counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stock {
    /// The counter.
    pub id: CounterId,
    /// The least value.
    pub floor: i64,
    /// The first value. What exceeds the floor is the creator's share.
    pub first_value: i64,
    /// The contribution of each replica that has written the counter. The activation adds the first.
    pub contributions: BTreeMap<ReplicaId, Contribution>,
}

/// The sum of one replica's changes to a counter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contribution {
    /// The amount that it has added to each share. Has no zero entries.
    pub posted: BTreeMap<ReplicaId, i128>,
    /// Its recent decrements.
    pub demand: Demand,
}

/// A sum of decrements that decays with the stamps of changes, and so is equal in all regions.
///
/// If each region measured demand itself, two could disagree after a restart, and pass a share back and forth.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Demand {
    /// The sum in `period`.
    pub amount: u64,
    /// The time of the latest increment or decrement, in half-lives since 1970.
    pub period: u64,
}

impl Demand {
    fn amount_in(self, period: u64) -> u64 {
        let halvings = u32::try_from(period.saturating_sub(self.period)).unwrap_or(u32::MAX);
        self.amount.checked_shr(halvings).unwrap_or(0)
    }
}

impl Stock {
    pub(super) fn new(id: CounterId, floor: i64, first_value: i64) -> Self {
        Self { id, floor, first_value, contributions: BTreeMap::new() }
    }

    /// Returns true once its claim is known to stand.
    pub fn is_active(&self) -> bool {
        !self.contributions.is_empty()
    }

    /// Returns the exact value.
    pub fn value(&self) -> i128 {
        self.available().saturating_add(self.floor.into())
    }

    /// Returns the amount above the floor. It is negative only if a share was spent twice.
    pub fn available(&self) -> i128 {
        self.amounts().map(|(_, amount)| amount).fold(0, i128::saturating_add)
    }

    /// Returns the share of `replica`.
    pub fn share(&self, replica: ReplicaId) -> i128 {
        let own = self.amounts().filter(|(holder, _)| *holder == replica);
        own.map(|(_, amount)| amount).fold(0, i128::saturating_add)
    }

    /// Returns the most that `replica` may subtract. While another share is negative, that is less than its own.
    pub fn allowance(&self, replica: ReplicaId) -> i128 {
        self.share(replica).min(self.available())
    }

    /// Returns the shares that are not zero.
    pub fn shares(&self) -> BTreeMap<ReplicaId, i128> {
        sums(self.amounts())
    }

    /// Returns the shares of all incarnations of each region, if they are not zero.
    pub fn shares_by_region(&self) -> BTreeMap<RegionId, i128> {
        sums(self.amounts().map(|(holder, amount)| (holder.region, amount)))
    }

    /// Returns the decrements of `region`, decayed to the counter's latest increment or decrement.
    pub fn demand(&self, region: RegionId) -> u64 {
        let latest = self.contributions.values().map(|it| it.demand.period).max().unwrap_or(0);
        let own = self.contributions.iter().filter(|(author, _)| author.region == region);
        own.map(|(_, it)| it.demand.amount_in(latest)).fold(0, u64::saturating_add)
    }

    /// Lists the terms of all shares.
    fn amounts(&self) -> impl Iterator<Item = (ReplicaId, i128)> {
        let first = (self.id.0.replica, i128::from(self.first_value) - i128::from(self.floor));
        let posted = self.contributions.values().flat_map(|contribution| &contribution.posted);
        posted.map(|(holder, amount)| (*holder, *amount)).chain([first])
    }

    pub(super) fn post(&mut self, header: &DeltaHeader<'_>, amounts: &BTreeMap<ReplicaId, i64>) {
        let Contribution { posted, demand } =
            self.contributions.entry(header.dot.replica).or_default();
        for (holder, amount) in amounts {
            let sum = posted.entry(*holder).or_default();
            *sum = sum.saturating_add((*amount).into());
        }
        posted.retain(|_, sum| *sum != 0);
        let net = amounts.values().copied().fold(0, i64::saturating_add);
        if net != 0 {
            let period = header.stamp.millis() / HALF_LIFE_MS;
            let amount = demand.amount_in(period).saturating_add(net.min(0).unsigned_abs());
            *demand = Demand { amount, period };
        }
    }

    pub(super) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        for (author, theirs) in &other.contributions {
            if other_seen.get(author) > seen.get(author) || !self.contributions.contains_key(author)
            {
                self.contributions.insert(*author, theirs.clone());
            }
        }
    }

    pub(super) fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        rules.value_of(&self.id.0.replica, &mut self.floor, &mut other.floor)?;
        rules.value_of(&self.id.0.replica, &mut self.first_value, &mut other.first_value)?;
        // If one side has no contribution, the join takes the other's.
        self.contributions.iter_mut().try_for_each(|(author, ours)| {
            let theirs = other.contributions.get_mut(author);
            theirs.map_or(Ok(()), |theirs| rules.value_of(author, ours, theirs))
        })
    }

    pub(super) fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        part(&self.floor.to_be_bytes());
        for (holder, share) in self.shares() {
            part(holder.to_string().as_bytes());
            part(&share.to_be_bytes());
        }
    }
}

/// Adds up the amounts of each holder, and omits zeros.
pub(super) fn sums<K: Ord>(amounts: impl Iterator<Item = (K, i128)>) -> BTreeMap<K, i128> {
    let mut sums = BTreeMap::<K, i128>::new();
    for (holder, amount) in amounts {
        let sum = sums.entry(holder).or_default();
        *sum = sum.saturating_add(amount);
    }
    sums.retain(|_, sum| *sum != 0);
    sums
}
