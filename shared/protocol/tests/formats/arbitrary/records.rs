//! These strategies generate the records of starts and losses.

use proptest::prelude::*;
use tombolo_causality::StartId;
use tombolo_replication::{Body, Loss, LossCause};

use super::values::{number, replica};

pub(super) fn body() -> impl Strategy<Value = Body> {
    use LossCause::{Empty, Outdated, Partial, Recovered, Removed, Restored, RolledBack, Voided};
    let cause = prop::sample::select(vec![
        Empty, Restored, Outdated, RolledBack, Removed, Recovered, Voided, Partial,
    ]);
    let start = (any::<u64>(), number())
        .prop_map(|(id, number)| Body::Start { id: StartId::from_random(id), number });
    let loss = (number(), replica(), cause)
        .prop_map(|(at_ms, of, cause)| Body::Loss(Loss { at_ms, region: of.region, cause }));
    prop_oneof![start, loss]
}
