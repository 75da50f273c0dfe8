//! These rules move the shares of bounded counters between regions.
//!
//! A region gives only from its own share, so no rule about giving can break the floor. Inheriting can: a share
//! must have one heir, and its former holder's changes must all have arrived.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, RegionId, ReplicaId};
use tombolo_datatypes::Stock;

use crate::{Membership, OwnWrites, majority};

/// The weight of a recent decrement, beside that of a unit of an even share.
const DEMAND_WEIGHT: i128 = 4;

/// A peer is topped up once it lacks more than this part of its target.
const TOLERANCE_DIVISOR: i128 = 8;

/// One region's knowledge of the replicas that can hold shares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holders {
    /// The region's own replica.
    pub own: ReplicaId,
    /// Each other member, with its replica if that is reachable.
    pub peers: BTreeMap<RegionId, Option<ReplicaId>>,
    /// The members whose reports it can collect now, if they suffice for any inheritance.
    pub reporters: Option<Reporters>,
}

/// The members that report on an ended replica's changes before its share is inherited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reporters {
    /// Every member.
    All,
    /// A majority, the heir included. They show only that the heir's directory is no old copy.
    Majority,
}

impl Reporters {
    /// Returns true if their reports let `heir` inherit the share of `ended`, given its `own_writes`.
    pub fn suffice(self, ended: ReplicaId, heir: RegionId, own_writes: OwnWrites) -> bool {
        self == Self::All || (ended.region == heir && own_writes == OwnWrites::Kept)
    }
}

/// The reason why no borrowing can cover a decrement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareShortage {
    /// Every member has answered, and the cluster has too little.
    BelowFloor,
    /// The reachable members have too little.
    AllowanceExhausted,
}

impl Holders {
    /// Describes the `members` as `own` sees them. `reach` returns a peer's replica if that is reachable.
    pub fn new(
        own: ReplicaId,
        members: &Membership,
        reach: impl Fn(RegionId) -> Option<ReplicaId>,
        own_writes: impl FnOnce() -> OwnWrites,
    ) -> Self {
        let listed = members.listed().iter().map(|member| member.region);
        let peers = listed.filter(|it| *it != own.region).map(|it| (it, reach(it))).collect_few();
        let mut holders = Self { own, peers, reporters: None };
        if holders.is_complete() && members.joining().is_empty() {
            holders.reporters = Some(Reporters::All);
        } else if holders.answering(members) >= majority(members.members().len())
            && own_writes() == OwnWrites::Kept
        {
            holders.reporters = Some(Reporters::Majority);
        }
        holders
    }

    /// Counts this region and the reachable `members`, without those that are joining.
    pub fn answering(&self, members: &Membership) -> usize {
        1 + self.reachable().filter(|peer| !members.is_joining(peer.region)).count()
    }

    /// Returns the replicas of the reachable peers.
    pub fn reachable(&self) -> impl Iterator<Item = ReplicaId> {
        self.peers.values().flatten().copied()
    }

    /// Returns true if every member is reachable.
    pub fn is_complete(&self) -> bool {
        self.peers.values().all(Option::is_some)
    }

    /// Returns the most that this region can gather. Ended replicas' shares count only if they can be inherited.
    pub fn obtainable(&self, stock: &Stock) -> i128 {
        if self.is_complete() {
            return stock.available();
        }
        let own = match self.reporters {
            Some(_) => stock.shares_by_region().remove(&self.own.region).unwrap_or(0),
            None => stock.share(self.own),
        };
        let shares = self.reachable().map(|it| stock.share(it)).chain([own]);
        shares.map(|share| share.max(0)).fold(0, i128::saturating_add).min(stock.available())
    }

    /// Judges a decrement by `amount`, once `stock` holds the changes of the peers that have `answered` since
    /// it was asked for. Returns `None` if borrowing may still cover it.
    pub fn shortage(
        &self,
        stock: &Stock,
        amount: i128,
        answered: &[RegionId],
    ) -> Option<ShareShortage> {
        if self.obtainable(stock) >= amount {
            None
        } else if self.peers.keys().all(|peer| answered.contains(peer))
            && stock.available() < amount
        {
            Some(ShareShortage::BelowFloor)
        } else {
            let has_all = self.reachable().all(|peer| answered.contains(&peer.region));
            has_all.then_some(ShareShortage::AllowanceExhausted)
        }
    }

    /// Returns what this region gives to each reachable peer that is short of its target.
    ///
    /// Targets depend only on the stock and the members, and a giver keeps its own. So regions never pass a
    /// share back and forth.
    pub fn gifts(&self, stock: &Stock) -> Vec<(ReplicaId, i128)> {
        let target = |holder: ReplicaId| self.target(stock, holder.region);
        let surplus = |holder| stock.share(holder).saturating_sub(target(holder));
        let own = surplus(self.own);
        if own <= 0 {
            return Vec::new();
        }
        // Each giver covers its part of a shortfall.
        let all = self.reachable().map(|peer| surplus(peer).max(0)).fold(own, i128::saturating_add);
        let mut left = own;
        let short = self.reachable().filter(|it| surplus(*it) < -target(*it) / TOLERANCE_DIVISOR);
        let gifts = short.map(|peer| {
            let part = (surplus(peer).saturating_neg().saturating_mul(own) - 1) / all + 1;
            let gift = part.min(left);
            left -= gift;
            (peer, gift)
        });
        gifts.filter(|(_, gift)| *gift > 0).collect()
    }

    /// Returns the share that `region` should hold: an even one, shifted by the recent decrements.
    fn target(&self, stock: &Stock, region: RegionId) -> i128 {
        let limited = |amount: i128| amount.clamp(0, i128::from(i64::MAX >> 8));
        let members = || self.peers.keys().copied().chain([self.own.region]);
        let total = limited(stock.available());
        let count = members().map(|_| 1).sum::<i128>();
        let weight = |it| total + count * DEMAND_WEIGHT * limited(stock.demand(it).into());
        (total * weight(region)).checked_div(members().map(weight).sum()).unwrap_or(0)
    }
}

/// Returns the ended replicas whose shares go to `own`: its predecessors, and removed regions if it is the
/// first member.
pub fn inheritable(stock: &Stock, own: ReplicaId, members: &Membership) -> Vec<ReplicaId> {
    let heir = |region| if members.contains(region) { Some(region) } else { members.sequencer() };
    let others = stock.shares().into_keys().filter(|holder| *holder != own);
    others.filter(|holder| heir(holder.region) == Some(own.region)).collect()
}

/// Returns the part of its share that `lender` gives to a `borrower` that lacks `amount`.
///
/// It gives at least half, so that a run on one region needs few round trips. Its own waiting decrements want
/// `wanted`. They yield to those of a region with a smaller name, so that two regions never just swap shares.
pub fn loan(
    stock: &Stock,
    (lender, wanted): (ReplicaId, i128),
    (borrower, amount): (ReplicaId, i128),
) -> i128 {
    let kept = if lender.region < borrower.region { wanted } else { 0 };
    let spare = stock.share(lender).saturating_sub(kept).max(0);
    if amount > 0 { amount.max(spare / 2).min(spare) } else { 0 }
}

#[cfg(test)]
mod tests;
