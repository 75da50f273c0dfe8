//! The schedule tells the backups of its own [history](Lineage) from those of another.
//!
//! Manifests nearly always decide. But a new cluster's first backup may precede every change. If its author then
//! never writes, only its archive ties it to the later backups.

use std::collections::BTreeMap;
use std::io;

use tombolo_causality::VersionVector;
use tombolo_storage::backup::archive::{ArchivedBackup, ReplayError};
use tombolo_storage::backup::{BackupManifest, Lineage};

use super::{BackupFault, FolderPieces, Repository, RetryTime};

/// The relation of a backup to a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    Related,
    Unrelated,
    /// Nothing ties it to the history, and it has no change, also in its archive.
    Empty,
}

/// Relates the backups in `folders` to `own`. It leaves out those that cannot be read, and fails for an outage.
pub(super) fn relations(
    repository: &dyn Repository,
    folders: impl Iterator<Item = String>,
    own: &Lineage,
) -> anyhow::Result<BTreeMap<String, Relation>> {
    let mut backups = Vec::new();
    for folder in folders {
        match repository.manifest(&folder, RetryTime::Brief) {
            Ok(manifest) => backups.push((manifest.lineage(), folder, manifest)),
            // The sweep warns of it.
            Err(fault) => repository.rule_out_outage(&fault)?,
        }
    }
    let history = own.clone().with_relatives(backups.iter().map(|(lineage, ..)| lineage));
    let mut relations = BTreeMap::new();
    for (lineage, folder, manifest) in backups {
        let relation = if history.is_related_to(&lineage) {
            Relation::Related
        } else if manifest.vector.is_empty() {
            let author = manifest.author;
            match archived_vector(repository, &folder, manifest) {
                Ok(vector) if vector.is_empty() => Relation::Empty,
                Ok(vector) if history.is_related_to(&Lineage::new(author, &vector)) => {
                    Relation::Related
                }
                Err(error) if BackupFault::is_outage(&error) => return Err(error.into()),
                Ok(_) | Err(_) => Relation::Unrelated,
            }
        } else {
            Relation::Unrelated
        };
        relations.insert(folder, relation);
    }
    Ok(relations)
}

/// Returns the changes up to the end of a backup's archive.
fn archived_vector(
    repository: &dyn Repository,
    folder: &str,
    manifest: BackupManifest,
) -> io::Result<VersionVector> {
    let pieces = FolderPieces::list(repository, folder)?;
    let backup = ArchivedBackup { manifest, pieces: pieces.chain().to_vec(), source: &pieces };
    match backup.last_state() {
        Ok(state) => Ok(state.vector),
        Err(ReplayError::Piece { source, .. }) => Err(source),
        Err(other) => Err(io::Error::other(other)),
    }
}
