//! A reader of a bounded counter sees its floor and each region's share beside its value.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, RegionId};

use crate::{CounterState, ItemState, Stock};

/// The floor of a bounded counter, and the division of the rest.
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

impl ItemState {
    /// Returns the floor and the shares, if the item has them.
    pub fn bounds(&self) -> Option<Bounds> {
        self.stock().map(Bounds::new)
    }
}
