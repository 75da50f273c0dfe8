//! This file keeps the [losses that the journal does not hold yet](UnrecordedLosses). It exists only while there are any.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::ReplicaId;
use tombolo_replication::{Loss, LossCause, Suspicion, UnrecordedLosses};

use crate::StorageError;
use crate::disk::Disk;
use crate::records::small_file;

const FILE: &str = "unrecorded-losses";
const WHAT: &str = "invalid file of unrecorded losses";

#[derive(Default, Serialize, Deserialize)]
struct File {
    losses: Vec<Loss>,
    suspicion: Option<StoredSuspicion>,
}

/// Replicas are text, because an incarnation exceeds the integers of TOML.
#[derive(Serialize, Deserialize)]
struct StoredSuspicion {
    replica: String,
    cause: LossCause,
    started_with: BTreeMap<String, u64>,
}

/// Reads the file. A missing one is empty.
pub fn read(disk: &dyn Disk) -> Result<UnrecordedLosses, StorageError> {
    let File { losses, suspicion } = small_file::read_toml(disk, FILE, WHAT)?.unwrap_or_default();
    Ok(UnrecordedLosses { losses, suspicion: suspicion.map(parse).transpose()? })
}

fn parse(stored: StoredSuspicion) -> Result<Suspicion, StorageError> {
    let replica = |text: &str| {
        text.parse::<ReplicaId>().map_err(|error| StorageError::Mismatched {
            detail: format!("{WHAT} `{FILE}`: {error}"),
        })
    };
    let entries = stored.started_with.into_iter().map(|(text, seq)| Ok((replica(&text)?, seq)));
    let started_with = entries.collect::<Result<_, StorageError>>()?;
    Ok(Suspicion { replica: replica(&stored.replica)?, cause: stored.cause, started_with })
}

/// Replaces or removes the file; durable at return.
pub fn write(disk: &dyn Disk, unrecorded: &UnrecordedLosses) -> Result<(), StorageError> {
    if unrecorded.is_empty() {
        return small_file::remove(disk, FILE).map_err(StorageError::Disk);
    }
    let suspicion = unrecorded.suspicion.as_ref().map(|it| StoredSuspicion {
        replica: it.replica.to_string(),
        cause: it.cause,
        started_with: it.started_with.iter().map(|(of, seq)| (of.to_string(), seq)).collect(),
    });
    small_file::replace_toml(disk, FILE, &File { losses: unrecorded.losses.clone(), suspicion })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn unrecorded_losses_round_trip_and_none_leave_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        let replica: ReplicaId = "a:ffffffffffffffff:0".parse().unwrap();
        let started_with = [(replica, 3)].into_iter().collect();
        let unrecorded = UnrecordedLosses {
            losses: vec![Loss { at_ms: 7, region: replica.region, cause: LossCause::RolledBack }],
            suspicion: Some(Suspicion { replica, cause: LossCause::Outdated, started_with }),
        };
        write(&disk, &unrecorded).unwrap();
        assert_eq!(read(&disk).unwrap(), unrecorded);

        write(&disk, &UnrecordedLosses::default()).unwrap();
        assert!(!disk.exists(FILE).unwrap() && read(&disk).unwrap().is_empty());
    }
}
