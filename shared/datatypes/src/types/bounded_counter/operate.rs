//! An operation on a bounded counter takes only from the author's share, or from one that it inherits.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, ReplicaId};

use super::stock::sums;
use super::{BoundedCounterDelta, BoundedCounterState, CounterId, Stock};
use crate::json::members;
use crate::types::counter::{parse_integer, stays_in_range};
use crate::{CounterState, DataType, JsonText, Operation, OperationError};

/// A region's own operation on the shares of a counter. It leaves the value as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The counter. The transfer is refused if the item has another one by now.
    pub counter: CounterId,
    /// True if the author has confirmed the counter's claim. Other transfers need an earlier activation.
    pub is_activation: bool,
    /// The ended replicas whose shares the author takes, negative ones too.
    pub inherited: Vec<ReplicaId>,
    /// The amounts that the author then gives, as far as its share goes.
    pub given: Vec<(ReplicaId, i128)>,
}

impl Transfer {
    /// Creates a transfer that moves nothing.
    pub fn new(counter: CounterId) -> Self {
        Self { counter, is_activation: false, inherited: Vec::new(), given: Vec::new() }
    }

    fn amounts(&self, stock: &Stock, author: ReplicaId) -> BTreeMap<ReplicaId, i64> {
        // What exceeds one delta moves with the next.
        let limit = i128::from(2 * CounterState::VALUE_MAX);
        let mut shares = stock.shares();
        let mut own = shares.remove(&author).unwrap_or(0);
        let mut amounts = Vec::new();
        for ended in &self.inherited {
            let share = shares.remove(ended).unwrap_or(0);
            let share = share.clamp(-limit, limit);
            own = own.saturating_add(share);
            amounts.extend([(*ended, -share), (author, share)]);
        }
        let before_gifts = own;
        for (receiver, amount) in &self.given {
            let amount = own.min(*amount).clamp(0, limit);
            own -= amount;
            amounts.extend([(author, -amount), (*receiver, amount)]);
        }
        assert!(own >= before_gifts.min(0), "a replica gives no more than its share");
        let mut posted = BTreeMap::new();
        let mut net = 0;
        for (holder, sum) in sums(amounts.into_iter()) {
            assert!(
                sum > 0 || holder == author || self.inherited.contains(&holder),
                "a replica subtracts only from its own share, or from one that it inherits"
            );
            net += sum;
            let Ok(sum) = i64::try_from(sum) else { return BTreeMap::new() };
            posted.insert(holder, sum);
        }
        assert_eq!(net, 0, "a transfer leaves the value as it is");
        posted
    }
}

impl BoundedCounterState {
    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    pub(super) fn delta(
        &self,
        author: ReplicaId,
        operation: Operation,
        is_claim: bool,
    ) -> Result<BoundedCounterDelta, OperationError> {
        let stock = self.stock().ok_or(OperationError::NoSuchItem);
        match operation {
            Operation::Put(value) if is_claim => creation(&value),
            Operation::Put(_) => Err(OperationError::CreationNotAlone),
            Operation::Increment(0) if is_claim => Ok(BoundedCounterDelta::Reclaimed(stock?.id)),
            Operation::Increment(by) => adjustment(stock?, author, by),
            Operation::Transfer(transfer) => match stock? {
                stock if stock.id != transfer.counter => Err(OperationError::NoSuchItem),
                stock if stock.is_active() || transfer.is_activation => {
                    Ok(BoundedCounterDelta::Posted(stock.id, transfer.amounts(stock, author)))
                }
                _ => Err(OperationError::NotActive),
            },
            Operation::Delete => {
                stock.map(|_| BoundedCounterDelta::Deleted(self.stocks.keys().copied().collect()))
            }
            _ => Err(operation.unsupported_by(DataType::BoundedCounter)),
        }
    }
}

fn creation(object: &JsonText) -> Result<BoundedCounterDelta, OperationError> {
    let wrong = || OperationError::WrongValue { data_type: DataType::BoundedCounter };
    let integer = |name, text| match parse_integer(name, text)? {
        number if number.abs() <= CounterState::VALUE_MAX => Ok(number),
        _ => Err(crate::PatchError::NumberTooLarge),
    };
    let mut floor = 0;
    let mut value = None;
    for (name, text) in members(object.as_str()).ok_or_else(wrong)? {
        match &*name {
            "floor" => floor = integer("floor", text)?,
            "value" => value = Some(integer("value", text)?),
            _ => return Err(wrong()),
        }
    }
    match value.ok_or_else(wrong)? {
        value if value < floor => Err(OperationError::CreatedBelowFloor { floor, value }),
        value => Ok(BoundedCounterDelta::Created { floor, value }),
    }
}

fn adjustment(
    stock: &Stock,
    author: ReplicaId,
    by: i64,
) -> Result<BoundedCounterDelta, OperationError> {
    if !stock.is_active() {
        Err(OperationError::NotActive)
    } else if by < 0 && stock.allowance(author) < -i128::from(by) {
        Err(OperationError::ShareTooSmall)
    } else if !stays_in_range(stock.value(), by.into()) {
        Err(OperationError::CounterOverflow { by })
    } else {
        let amounts = (by != 0).then_some((author, by));
        Ok(BoundedCounterDelta::Posted(stock.id, amounts.into_iter().collect_few()))
    }
}
