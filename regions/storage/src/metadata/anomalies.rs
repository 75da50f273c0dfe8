//! This file keeps a region's [last anomalies](AnomalyLog). It exists only while there are any.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::Addition;
use tombolo_replication::anomaly::{
    Anomaly, AnomalyKind, AnomalyLog, AppliedAttempt, Double, EarlyExpiry,
};
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::{ItemKey, Key, TableId};

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "anomalies";

#[derive(Serialize, Deserialize)]
struct StoredAnomaly {
    table: Dot,
    key: String,
    found_at_ms: u64,
    kind: StoredKind,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StoredKind {
    Double { request: [u8; 16], attempts: Vec<StoredAttempt> },
    EarlyExpiry { deleted_by: Dot },
}

#[derive(Serialize, Deserialize)]
struct StoredAttempt {
    dot: Dot,
    stamp: u64,
    tentative_epoch: Option<u32>,
    amounts: Option<BTreeMap<String, i128>>,
    update: Option<Vec<u8>>,
}

/// Reads the file. A missing one is empty, and so is a damaged one: a lost report must not stop the region.
pub(crate) fn read(disk: &dyn Disk) -> Result<AnomalyLog, StorageError> {
    let bytes = small_file::read_up_to(disk, FILE, u64::MAX).map_err(StorageError::Disk)?;
    let stored = bytes.map_or_else(|| Ok(Vec::new()), |bytes| serde_json::from_slice(&bytes));
    let stored = stored.unwrap_or_else(|error| {
        tracing::warn!(%error, "the file `{FILE}` is damaged; its anomalies are lost");
        Vec::new()
    });
    let mut log = AnomalyLog::default();
    for anomaly in stored.into_iter().filter_map(StoredAnomaly::into_anomaly) {
        log.add(anomaly);
    }
    Ok(log)
}

/// Replaces or removes the file; durable at return.
pub(crate) fn write(disk: &dyn Disk, log: &AnomalyLog) -> Result<(), StorageError> {
    let stored: Vec<_> = log.anomalies().map(StoredAnomaly::new).collect();
    if stored.is_empty() {
        return small_file::remove(disk, FILE).map_err(StorageError::Disk);
    }
    let bytes = serde_json::to_vec(&stored)
        .map_err(|error| StorageError::Mismatched { detail: error.to_string() })?;
    small_file::replace(disk, FILE, &bytes).map_err(StorageError::Disk)
}

impl StoredAnomaly {
    fn new(Anomaly { item, found_at_ms, kind }: &Anomaly) -> Self {
        let kind = match kind {
            AnomalyKind::Double(double) => StoredKind::Double {
                request: double.key.0,
                attempts: double.attempts().iter().map(StoredAttempt::new).collect(),
            },
            AnomalyKind::EarlyExpiry(it) => StoredKind::EarlyExpiry { deleted_by: it.deleted_by },
        };
        let key = item.key.as_str().to_owned();
        Self { table: item.table.0, key, found_at_ms: *found_at_ms, kind }
    }

    fn into_anomaly(self) -> Option<Anomaly> {
        let item = ItemKey { table: TableId(self.table), key: Key::stored(&self.key).ok()? };
        let kind = match self.kind {
            StoredKind::Double { request, attempts } => {
                let attempts = attempts.into_iter().map(StoredAttempt::into_attempt);
                AnomalyKind::Double(Double::new(IdempotencyKeyHash(request), attempts))
            }
            StoredKind::EarlyExpiry { deleted_by } => {
                AnomalyKind::EarlyExpiry(EarlyExpiry { deleted_by })
            }
        };
        Some(Anomaly { item, found_at_ms: self.found_at_ms, kind })
    }
}

impl StoredAttempt {
    fn new(attempt: &AppliedAttempt) -> Self {
        Self {
            dot: attempt.dot,
            stamp: attempt.stamp.to_bits(),
            tentative_epoch: attempt.tentative_epoch,
            amounts: attempt.amounts().cloned(),
            update: attempt.update().map(<[u8]>::to_vec),
        }
    }

    fn into_attempt(self) -> AppliedAttempt {
        let update = self.update.map(|update| Addition::Update(update.into()));
        let addition = self.amounts.map(Addition::Amounts).or(update).unwrap_or(Addition::Unknown);
        let stamp = HybridTimestamp::from_bits(self.stamp);
        AppliedAttempt { dot: self.dot, stamp, tentative_epoch: self.tentative_epoch, addition }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn anomalies_round_trip_and_a_damaged_file_has_none() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        let dot = |seq| Dot::new("a:ffffffffffffffff:0".parse().unwrap(), seq);
        let additions =
            [Addition::of_amount(-5), Addition::Update([1, 2].into()), Addition::Unknown];
        let attempts = (1..).zip(additions).map(|(seq, addition)| AppliedAttempt {
            dot: dot(seq),
            stamp: HybridTimestamp::new(seq, 1),
            tentative_epoch: Some(2),
            addition,
        });
        let double = AnomalyKind::Double(Double::new(IdempotencyKeyHash([7; 16]), attempts));
        let mut log = AnomalyLog::default();
        for kind in [double, AnomalyKind::EarlyExpiry(EarlyExpiry { deleted_by: dot(9) })] {
            let item = ItemKey { table: TableId(dot(1)), key: Key::new("a/\"b\" c").unwrap() };
            log.add(Anomaly { item, found_at_ms: 3, kind });
        }
        write(&disk, &log).unwrap();
        assert_eq!(read(&disk).unwrap(), log);

        small_file::replace(&disk, FILE, b"[{").unwrap();
        assert_eq!(read(&disk).unwrap(), AnomalyLog::default());
        write(&disk, &AnomalyLog::default()).unwrap();
        assert!(!disk.exists(FILE).unwrap());
    }
}
