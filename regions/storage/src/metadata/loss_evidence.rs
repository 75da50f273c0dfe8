//! Two files keep the [evidence of losses](LossEvidence) that the journal does not hold yet: the marker of amnesia, and a
//! list. Each exists only while it has something to tell.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::ReplicaId;
use tombolo_replication::{Loss, LossCause, LossEvidence, Suspicion};

use crate::disk::Disk;
use crate::metadata::small_file;
use crate::{MarkerFile, StorageError};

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

/// Reads the evidence. Without files, there is none.
pub fn read(disk: &dyn Disk) -> Result<LossEvidence, StorageError> {
    let File { losses, suspicion } = small_file::read_toml(disk, FILE, WHAT)?.unwrap_or_default();
    Ok(LossEvidence {
        has_amnesia: MarkerFile::AMNESIA.is_set(disk)?,
        unrecorded: losses,
        suspicion: suspicion.map(parse).transpose()?,
    })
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

/// Replaces the evidence; durable at return.
///
/// The marker comes first. Once the list has turned a suspicion into a loss, no start would begin the amnesia again.
pub fn write(disk: &dyn Disk, evidence: &LossEvidence) -> Result<(), StorageError> {
    if evidence.has_amnesia {
        MarkerFile::AMNESIA.set(disk)?;
    } else {
        MarkerFile::AMNESIA.clear(disk)?;
    }
    if evidence.unrecorded.is_empty() && evidence.suspicion.is_none() {
        return small_file::remove(disk, FILE).map_err(StorageError::Disk);
    }
    let suspicion = evidence.suspicion.as_ref().map(|it| StoredSuspicion {
        replica: it.replica.to_string(),
        cause: it.cause,
        started_with: it.started_with.iter().map(|(of, seq)| (of.to_string(), seq)).collect(),
    });
    small_file::replace_toml(disk, FILE, &File { losses: evidence.unrecorded.clone(), suspicion })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn evidence_round_trips_and_none_leaves_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        let replica: ReplicaId = "a:ffffffffffffffff:0".parse().unwrap();
        let started_with = [(replica, 3)].into_iter().collect();
        let evidence = LossEvidence {
            has_amnesia: true,
            unrecorded: vec![Loss {
                at_ms: 7,
                region: replica.region,
                cause: LossCause::RolledBack,
            }],
            suspicion: Some(Suspicion { replica, cause: LossCause::Outdated, started_with }),
        };
        write(&disk, &evidence).unwrap();
        assert_eq!(read(&disk).unwrap(), evidence);

        write(&disk, &LossEvidence::default()).unwrap();
        assert!(!disk.exists(FILE).unwrap());
        assert_eq!(read(&disk).unwrap(), LossEvidence::default());
    }
}
