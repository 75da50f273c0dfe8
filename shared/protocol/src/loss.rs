//! A change records one loss in this form, and the catalog keeps the latest ones.

use tombolo_causality::RegionId;
use tombolo_replication::{Loss, LossCause, LossRecord, LossRecords};

use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, at_most};
use crate::{DecodeError, EncodeError};

const WHAT: &str = "losses";

/// The time, the region and the cause.
pub(crate) type LossV1 = (u64, RegionId, u8);

/// The imported changes, and each loss with its record's change and its region's last changes.
pub(crate) type LossesV1 = (Vec<WireDot>, Vec<(LossV1, WireDot, Vec<WireDot>)>);

pub(crate) fn encode_loss(Loss { at_ms, region, cause }: Loss) -> LossV1 {
    let cause = match cause {
        LossCause::Empty => 1,
        LossCause::Restored => 2,
        LossCause::Outdated => 3,
        LossCause::RolledBack => 4,
        LossCause::Removed => 5,
        LossCause::Recovered => 6,
        LossCause::Voided => 7,
        LossCause::Partial => 8,
    };
    (at_ms, region, cause)
}

pub(crate) fn decode_loss((at_ms, region, cause): LossV1) -> Result<Loss, DecodeError> {
    let cause = match cause {
        1 => LossCause::Empty,
        2 => LossCause::Restored,
        3 => LossCause::Outdated,
        4 => LossCause::RolledBack,
        5 => LossCause::Removed,
        6 => LossCause::Recovered,
        7 => LossCause::Voided,
        8 => LossCause::Partial,
        _ => return Err(DecodeError::Malformed { what: WHAT }),
    };
    Ok(Loss { at_ms, region, cause })
}

pub(crate) fn encode_losses(
    losses: &LossRecords,
    replicas: &mut ReplicaTable,
) -> Result<LossesV1, EncodeError> {
    let imported = replicas.vector(losses.imported())?;
    let mut records = Vec::new();
    for LossRecord { loss, dot, last } in losses.as_slice() {
        records.push((encode_loss(*loss), replicas.dot(*dot)?, replicas.vector(last)?));
    }
    Ok((imported, records))
}

pub(crate) fn decode_losses(
    (imported, wire): &LossesV1,
    replicas: ReplicaLookup<'_>,
) -> Result<LossRecords, DecodeError> {
    at_most(WHAT, wire.len(), LossRecords::RECORDS_MAX)?;
    let mut records = Vec::new();
    for (loss, dot, last) in wire {
        let loss = decode_loss(*loss)?;
        records.push(LossRecord { loss, dot: replicas.dot(*dot)?, last: replicas.vector(last)? });
    }
    ascending(WHAT, records.iter().map(|record| (record.loss, record.dot)))?;
    let mut losses = LossRecords::after_import(replicas.vector(imported)?);
    for record in records {
        losses.add(record);
    }
    Ok(losses)
}
