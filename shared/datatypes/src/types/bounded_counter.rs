//! A bounded counter is an integer that concurrent writes cannot take below its floor. Only a fault can.
//!
//! The amount above the floor is divided into shares, and a replica subtracts only from its own: "Extending
//! Eventually Consistent Cloud Databases for Enforcing Numeric Invariants" (Balegas et al., 2015). A delta holds
//! amounts, not totals: changes arrive once and in order, and the recovery of a fork then needs no earlier total.
//!
//! A global claim creates the counter, and each claim has a stock of its own. A Raft leader writes a claim before a
//! majority has it, and a later leader may accept a rival. So nobody adjusts a stock before a second change has
//! activated it, and a claim that loses has sold nothing. The first stock is the creator's share whoever activates
//! it, so two activations do no harm.
//!
//! A deletion drops the stocks that it has seen, with their concurrent adjustments: a decrement alone would leave
//! less than the floor. It does not remove a rival claim that it has not seen, so a late one can create the counter
//! again.

mod operate;
mod stock;

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId, VersionVector};

pub use self::operate::Transfer;
pub use self::stock::{Contribution, Demand, Stock};
use crate::{
    Addition, Basis, CellDeltas, CellMap, Content, CounterState, Crdt, Delta, DeltaHeader,
    Disputed, Footprint, ItemLimits, ItemState, Live, Operation, OperationError, Patch, PatchError,
    Presence, Renaming, Repair, TableFeature, Tally, VisibleValue, WriteId, memory,
};

/// The change that created a counter. It names the counter through any rewrite of its claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CounterId(pub Dot);

/// The claims on an item and their stocks. Each claim has a stock, and each stock a claim.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BoundedCounterState {
    /// The claims. The latest wins.
    pub claims: Live<CounterId>,
    /// The stock of each counter.
    pub stocks: BTreeMap<CounterId, Stock>,
}

/// One change's effect on a bounded counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BoundedCounterDelta {
    /// A claim that creates a counter. All above the floor is the author's share.
    Created {
        /// The least value.
        floor: i64,
        /// The first value.
        value: i64,
    },
    /// A rewrite of the counter's claim in a later term.
    Reclaimed(CounterId),
    /// Amounts, none of them zero, that the author adds to shares. Those of a transfer add up to zero.
    Posted(CounterId, BTreeMap<ReplicaId, i64>),
    /// A DELETE, with the counters that it has seen, ascending.
    Deleted(Vec<CounterId>),
}

impl ItemState {
    /// Returns the bounded counter, even a deleted one. Other data types give `None`.
    pub fn bounded_counter(&self) -> Option<&BoundedCounterState> {
        self.value.of()
    }

    /// Returns the stock of the bounded counter that readers see, if there is one.
    pub fn stock(&self) -> Option<&Stock> {
        self.bounded_counter()?.stock()
    }

    /// Returns the floor and the shares, if the item has them.
    pub fn bounds(&self) -> Option<Bounds> {
        self.stock().map(Bounds::new)
    }
}

impl BoundedCounterState {
    /// Returns the stock of the winning claim.
    pub fn stock(&self) -> Option<&Stock> {
        self.stocks.get(&self.claims.latest()?.value)
    }

    /// Drops the claims that lack a stock, and the stocks that lack a claim.
    fn prune(&mut self) {
        self.claims.retain(|claim| self.stocks.contains_key(&claim.value));
        self.stocks.retain(|id, _| self.claims.all().any(|claim| claim.value == *id));
    }

    /// Takes from `other` the stocks of the claims that a repair has restored.
    fn restore_stocks(&mut self, other: &Self) {
        for id in self.claims.all().map(|claim| claim.value) {
            if let Some(stock) = other.stocks.get(&id) {
                self.stocks.entry(id).or_insert_with(|| stock.clone());
            }
        }
    }
}

impl Content for CounterId {
    const CAN_LOSE: bool = false;
    const CAN_REMOVE: bool = false;

    /// A claim that loses was never acknowledged, so it is no conflict.
    fn agrees_with(&self, _: &Self) -> bool {
        true
    }
}

impl Crdt for BoundedCounterState {
    type Delta = BoundedCounterDelta;
    type Root = CounterId;
    type Leaf = ();

    const NAME: &'static str = "bounded_counter";
    const PROTOCOL_MIN: u8 = 4;
    const VALUES: &'static str = "an object with the integers `value` and, if it is not 0, `floor`";
    const OPERATIONS: &'static [&'static str] = CounterState::OPERATIONS;
    const HAS_FLOOR: bool = true;
    /// A failover could void a transfer that was spent. With expiry, regions would disagree on whether a share can
    /// still be spent.
    const UNSUPPORTED: &'static [TableFeature] = &[TableFeature::Home, TableFeature::Expiry];
    const IS_WATCHED: bool = true;

    fn cells(&self) -> (&Live<CounterId>, Option<&CellMap<()>>) {
        (&self.claims, None)
    }

    fn cells_mut(&mut self) -> (&mut Live<CounterId>, Option<&mut CellMap<()>>) {
        (&mut self.claims, None)
    }

    fn delta_writes(_: &Self::Delta) -> (Option<&CounterId>, Option<&CellDeltas<()>>) {
        (None, None)
    }

    fn leaves_mut(_: &mut Self::Delta) -> Option<&mut CellDeltas<()>> {
        None
    }

    fn empty_delta() -> Option<Self::Delta> {
        None
    }

    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
        CounterState::parse_patch(patch)
    }

    fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        _: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let delta = self.delta(author, operation, basis.is_claim)?;
        let ctx = match &delta {
            BoundedCounterDelta::Created { .. } | BoundedCounterDelta::Posted(..) => Vec::new(),
            // A rival stays until a deletion, because it may be rewritten concurrently.
            BoundedCounterDelta::Reclaimed(id) => self.claims.dots(|claimed| claimed == id),
            BoundedCounterDelta::Deleted(_) => self.claims.dots(|_| true),
        };
        Ok(Delta::new(ctx, delta.into()))
    }

    /// Only a home's writes are replayed, and a bounded counter has no home.
    fn operation(_: &Self::Delta, _: Option<i64>, _: bool) -> Option<Operation> {
        None
    }

    fn addition(delta: &Self::Delta, _: Option<Tally>) -> Addition {
        let BoundedCounterDelta::Posted(_, amounts) = delta else { return Addition::Nothing };
        Addition::of_amount(amounts.values().copied().map(i128::from).sum())
    }

    fn neutral_operation(&self) -> Option<Operation> {
        self.stock().map(|_| Operation::Increment(0))
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &Self::Delta) {
        let claim = match delta {
            BoundedCounterDelta::Posted(id, amounts) => {
                if let Some(stock) = self.stocks.get_mut(id) {
                    stock.post(header, amounts);
                }
                return;
            }
            &BoundedCounterDelta::Created { floor, value } => {
                let id = CounterId(header.dot);
                self.stocks.insert(id, Stock::new(id, floor, value));
                Some(id)
            }
            BoundedCounterDelta::Reclaimed(id) => Some(*id),
            BoundedCounterDelta::Deleted(ids) => {
                self.stocks.retain(|id, _| !ids.contains(id));
                None
            }
        };
        self.claims.write(header, claim);
        self.prune();
    }

    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        Some((VisibleValue::of_sum(self.stock()?.value()), self.claims.latest()?.written()))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        self.claims.iter().for_each(|claim| claim.written().digest(part));
        self.stocks.values().for_each(|stock| stock.digest(part));
    }

    fn footprint(&self) -> Footprint {
        let stocks = self.stocks.values().map(|stock| {
            let posted = stock
                .contributions
                .values()
                .map(|contribution| memory::of_btree(&contribution.posted));
            memory::of_btree(&stock.contributions) + posted.sum::<usize>()
        });
        Footprint::of_cells(self).with_own(memory::of_btree(&self.stocks) + stocks.sum::<usize>())
    }

    fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        // A side that has seen a creation and lacks its stock has deleted it.
        self.stocks.retain(|id, _| other.stocks.contains_key(id) || !other_seen.contains(&id.0));
        for (id, theirs) in &other.stocks {
            match self.stocks.get_mut(id) {
                Some(ours) => ours.join(seen, theirs, other_seen),
                None if seen.contains(&id.0) => {}
                None => drop(self.stocks.insert(*id, theirs.clone())),
            }
        }
        self.claims.join(seen, &other.claims, other_seen);
        self.prune();
    }

    fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        let agreed = rules.cell(&mut self.claims, &mut other.claims, [None, None]);
        self.restore_stocks(other);
        other.restore_stocks(self);
        self.prune();
        other.prune();
        agreed?;
        self.stocks.iter_mut().try_for_each(|(id, ours)| {
            other.stocks.get_mut(id).map_or(Ok(()), |theirs| ours.repair(theirs, rules))
        })
    }

    /// A counter that `theirs` still has stays, even if only a rewrite of its claim is left there.
    fn drop_removed(
        &mut self,
        theirs: Option<&Self>,
        stays: &dyn Fn(&Dot) -> bool,
        _: &dyn Fn(&ReplicaId) -> bool,
    ) {
        let is_theirs = |id: &CounterId| theirs.is_some_and(|it| it.stocks.contains_key(id));
        self.stocks.retain(|id, _| stays(&id.0) || is_theirs(id));
        self.claims.retain(|claim| self.stocks.contains_key(&claim.value));
    }

    fn references_only(delta: &Self::Delta, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        match delta {
            BoundedCounterDelta::Created { .. } => true,
            BoundedCounterDelta::Reclaimed(id) | BoundedCounterDelta::Posted(id, _) => {
                has_seen(&id.0)
            }
            BoundedCounterDelta::Deleted(ids) => ids.iter().all(|id| has_seen(&id.0)),
        }
    }

    /// The amounts stay with the forked replica, whose successor inherits its share.
    fn rename(delta: &mut Self::Delta, _: ReplicaId, to: &dyn Renaming) -> Result<(), Tally> {
        let rename = |id: &mut CounterId| id.0 = to.dot(id.0);
        match delta {
            BoundedCounterDelta::Created { .. } => {}
            BoundedCounterDelta::Reclaimed(id) | BoundedCounterDelta::Posted(id, _) => rename(id),
            BoundedCounterDelta::Deleted(ids) => {
                ids.iter_mut().for_each(rename);
                ids.sort_unstable();
            }
        }
        Ok(())
    }
}

/// The floor of a bounded counter, and the division of the rest. A reader sees them beside the value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The least value.
    pub floor: i64,
    /// The share of each region that has one, with those of its earlier incarnations.
    pub shares: BTreeMap<RegionId, i64>,
}

impl Bounds {
    /// Describes `stock`. A share is clamped to the range of a counter's value.
    pub fn new(stock: &Stock) -> Self {
        let max = i128::from(CounterState::VALUE_MAX);
        let clamped = |share: i128| i64::try_from(share.clamp(-max, max)).unwrap_or_default();
        let shares = stock.shares_by_region().into_iter();
        Self {
            floor: stock.floor,
            shares: shares.map(|(region, share)| (region, clamped(share))).collect_few(),
        }
    }
}
