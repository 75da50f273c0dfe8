//! The leader writes the [record of a loss](crate::LossRecords) as a change of its own.

use super::{Leader, WriteRefusal};
use crate::{Body, Change, Loss, LossRecord};

impl Leader {
    /// Authors the record of `loss`.
    pub fn record_loss(&mut self, now_ms: u64, loss: Loss) -> Result<Change, WriteRefusal> {
        let protocol_min = loss.cause.protocol_min();
        if !self.catalog().gate().allows(protocol_min) {
            return Err(WriteRefusal::UpgradeNeeded { protocol_min });
        }
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let written = self.allocate_dot(now_ms, None)?;
        self.applier.record_loss(LossRecord::new(loss, written.dot, &self.deps));
        Ok(self.change(written, Body::Loss(loss)))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::HybridTimestamp;

    use super::*;
    use crate::fixtures::{region, replica, vector};
    use crate::leader::Applier;
    use crate::{Catalog, LossCause};

    #[test]
    fn a_loss_is_recorded_alike_everywhere_once_all_members_read_it() {
        let loss = Loss { at_ms: 1, region: region("b"), cause: LossCause::Removed };
        let applied = vector(&[("b", 4), ("c", 2)]);
        let mut catalog = Catalog::default();
        let mut follower = Applier::resume(applied, HybridTimestamp::default(), catalog.clone());
        let mut leader = Leader::resume(replica("a"), follower.clone());
        let refusal = WriteRefusal::UpgradeNeeded { protocol_min: 6 };
        assert_eq!(leader.record_loss(2, loss), Err(refusal));

        catalog.upgrade(Loss::PROTOCOL_MIN);
        leader.replace_catalog(Arc::new(catalog));
        let partial = leader.record_loss(2, Loss { cause: LossCause::Partial, ..loss });
        assert_eq!(partial, Err(WriteRefusal::UpgradeNeeded { protocol_min: 7 }));
        let change = leader.record_loss(2, loss).unwrap();
        follower.apply(&change, |_| Ok::<_, ()>(None)).unwrap();
        let record = LossRecord { loss, dot: change.dot, last: vector(&[("b", 4)]) };
        assert_eq!(follower.catalog().losses().as_slice(), [record]);
        assert_eq!(follower.catalog().losses(), leader.catalog().losses());

        let voided = Loss { cause: LossCause::Voided, ..loss };
        let refusal = WriteRefusal::UpgradeNeeded { protocol_min: 7 };
        assert_eq!(leader.record_loss(3, voided), Err(refusal));
    }
}
