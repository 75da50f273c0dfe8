//! Fuzzes the creation of a bounded counter, against `serde_json`.

use serde_json::Value;
use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::{
    CounterId, DataType, ItemLimits, ItemState, JsonText, Operation, OperationError, Transfer,
};
use tombolo_protocol::{decode_row, encode_row};
use tombolo_resolvers::{ResolverKind, Terms};

use crate::property::{check_error, check_round_trip};

/// Creates a counter from `text`. If that is accepted, exactly the amount above its floor can be taken.
pub(crate) fn check_creation(text: &JsonText) {
    let Ok(region) = RegionId::new("a") else { unreachable!("a name") };
    let author = ReplicaId::new(region, Incarnation(1));
    let mut state = ItemState::new(DataType::BoundedCounter);
    if let Err(error) = write(&mut state, author, Operation::Put(text.clone())) {
        return check_error(&error);
    }
    let oracle: Value = serde_json::from_str(text.as_str()).unwrap_or_default();
    let Some(stock) = state.stock().cloned() else { unreachable!("a creation without a stock") };
    for (name, ours) in [("floor", stock.floor), ("value", stock.first_value)] {
        assert!(oracle[name].as_i64().is_none_or(|it| it == ours), "another {name}");
    }
    let activation =
        Transfer { is_activation: true, ..Transfer::new(CounterId(Dot::new(author, 1))) };
    let all = Operation::Increment(stock.floor - stock.first_value);
    for operation in [Operation::Transfer(Box::new(activation)), all] {
        assert_eq!(write(&mut state, author, operation), Ok(()), "the stock cannot be sold");
    }
    assert!(write(&mut state, author, Operation::Increment(-1)).is_err(), "below the floor");
}

fn write(
    state: &mut ItemState,
    author: ReplicaId,
    operation: Operation,
) -> Result<(), OperationError> {
    let terms = Terms { is_claim: matches!(operation, Operation::Put(_)), ..Terms::default() };
    let resolver = ResolverKind::Merge.resolver();
    let delta = resolver.operate_on(state, author, operation, terms, &ItemLimits::default())?;
    let seq = state.context().get(&author) + 1;
    state.apply(Dot::new(author, seq), HybridTimestamp::new(seq, 0), &delta);
    check_round_trip(&*state, encode_row, |row| decode_row(row));
    Ok(())
}
