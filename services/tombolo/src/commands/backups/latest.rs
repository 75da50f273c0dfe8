//! `restore --latest` takes the backup that reaches furthest, and replays its whole archive.
//!
//! The result is a state that the region had, so no clock decides which changes count. A table gets the backup alone:
//! it is restored to undo a mistake, and the archive holds the mistake.
//!
//! If the folder shows writes that the result lacks, the command restores what it can, names them, and then fails.

use std::collections::BTreeSet;

use tombolo_server::backups::{BackupFault, RetryTime, ScheduledName};
use tombolo_storage::backup::BackupManifest;
use tombolo_storage::backup::archive::PieceName;

use super::choice::{AttemptError, ChosenBackup};
use super::replay::Replay;
use super::search::{FoundBackup, Search};
use super::{copy, placement, source};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// Tries one backup after the other, newest first, until one can be read.
pub(super) fn choose(search: &mut Search<'_>) -> Result<ChosenBackup, CliError> {
    loop {
        search.complete()?;
        let newest_first = search.newest_first();
        search.check_one_history(&newest_first)?;
        let Some(base) = newest(&newest_first) else { return Err(search.nothing_found()) };
        let folder = base.folder.clone();
        if search.failed().next().is_some() {
            print_note(&plain(&format!("taking {folder}, the newest of the other backups")));
        }
        match attempt(search, base) {
            Ok(mut backup) => {
                search.note_rest();
                let unreadable = unreadable(search, base, &backup.manifest);
                backup.shortfalls.extend(unreadable);
                backup.shortfalls.extend(fuller(&newest_first, base, &backup.manifest));
                return Ok(backup);
            }
            Err(AttemptError::Fatal(error)) => return Err(error),
            Err(AttemptError::Unreadable { cause, .. }) => search.discard(&folder, cause)?,
        }
    }
}

/// Of the backups that end with the same changes, the one that was taken last has the least to replay, and the
/// newest tokens and list of spaces.
fn newest<'a, 'b>(newest_first: &[&'a FoundBackup<'b>]) -> Option<&'a FoundBackup<'b>> {
    let first = newest_first.first()?;
    if first.is_damaged {
        return Some(first);
    }
    let equal = newest_first.iter().rev().filter(|backup| {
        backup.end.vector == first.end.vector
            && !backup.is_damaged
            && backup.is_in_future == first.is_in_future
            && backup.lineage.is_related_to(&first.lineage)
    });
    equal.max_by_key(|backup| backup.manifest.taken_at_ms).copied()
}

fn attempt(search: &Search<'_>, base: &FoundBackup<'_>) -> Result<ChosenBackup, AttemptError> {
    let arguments = search.arguments;
    let settings = search.wanted.settings;
    copy::check_target(&base.location, &base.manifest, arguments, settings)?;
    let has_changes = base.pieces.chain().iter().any(|name| !name.is_empty());
    let mut backup = if has_changes && arguments.replays() {
        replay(search, base)?
    } else {
        let copy = source::download(&base.location, settings)?;
        ChosenBackup::verify(&base.location, copy, &copy::destination(arguments, settings))?
    };
    if !arguments.replays() {
        backup.note_archive(arguments, base.pieces.chain());
    } else if let Some(number) = base.pieces.missing() {
        backup.shortfalls.push(format!("its archive lacks the piece changes.{number:08}.*"));
    }
    placement::check(&backup, arguments, settings)?;
    Ok(backup)
}

/// Replays the archive up to its first unreadable piece. Only the end of a piece shows that it is corrupt, so the
/// replay then begins again.
fn replay(search: &Search<'_>, base: &FoundBackup<'_>) -> Result<ChosenBackup, AttemptError> {
    print_note(&plain(&format!("replaying the archive of {}", base.location.display())));
    let replay = Replay::new(search, base)?;
    let mut pieces = base.pieces.chain();
    let mut shortfall = None;
    loop {
        match replay.to_end_of(pieces) {
            Ok(mut backup) => {
                backup.shortfalls.extend(shortfall);
                return Ok(backup);
            }
            Err(AttemptError::Unreadable { cause, piece: Some(piece) }) => {
                search.rule_out_outage()?;
                print_note(&plain(&format!("warning: {cause}; replaying the pieces before it")));
                pieces = &pieces[..pieces.partition_point(|name| *name < piece)];
                shortfall = Some(format!("its archived file {piece} cannot be read"));
            }
            Err(error) => return Err(error),
        }
    }
}

/// Describes the other backups that may have more than `restored`, but cannot be read.
fn unreadable(
    search: &Search<'_>,
    base: &FoundBackup<'_>,
    restored: &BackupManifest,
) -> Vec<String> {
    let end_ms = restored.taken_at_ms;
    let is_later = |name: PieceName| {
        search.arguments.replays() && name.earliest_ms.is_some_and(|ms| ms > end_ms)
    };
    let mut reasons: Vec<_> =
        search.failed().map(|it| format!("{} cannot be read", it.folder)).collect();
    // An older backup may be the real one if all after it descend from an empty one.
    let first = search.beside(base).next().filter(|first| first.manifest.items == 0);
    for (folder, fault) in search.skipped() {
        let name = ScheduledName::parse(folder);
        let may_be_newer = name.is_none_or(|name| !name.is_before(end_ms));
        let precedes_empty =
            name.zip(first).is_some_and(|(name, first)| name.is_before(first.manifest.taken_at_ms));
        let has_later_pieces = || match search.repository.pieces(folder, RetryTime::Brief) {
            Ok(pieces) => pieces.into_keys().any(is_later),
            Err(fault) => !matches!(fault, BackupFault::Unfinished),
        };
        if may_be_newer && matches!(fault, BackupFault::Unreadable { .. }) {
            reasons.push(format!("{folder} cannot be read"));
        } else if precedes_empty && !matches!(fault, BackupFault::Unfinished) {
            reasons.push(format!("{folder} cannot be read, and the next backup is empty"));
        } else if search.arguments.replays() && !search.is_superseded(folder) && has_later_pieces()
        {
            reasons.push(format!("{folder} has archived later changes, but {fault}"));
        }
    }
    for other in search.candidates().filter(|other| other.folder != base.folder) {
        if other.is_damaged && other.pieces.listed().any(is_later) {
            reasons.push(format!("{} has archived later changes, but is damaged", other.folder));
        }
    }
    reasons
}

/// Describes, for each region, the newest backup with changes that `restored` should have too.
///
/// A backup that descends from the restored one has a wrong date, or its region was put back to a snapshot. One that a
/// restore has abandoned does not know the restored incarnation. Another region's shows that a link was cut. A slow
/// clock thus goes unnoticed in a region that has never written, and has begun a new incarnation since.
fn fuller(
    newest_first: &[&FoundBackup<'_>],
    base: &FoundBackup<'_>,
    restored: &BackupManifest,
) -> Vec<String> {
    let mut seen = BTreeSet::from([base.region()]);
    let mut named = BTreeSet::new();
    let mut reasons = Vec::new();
    for other in newest_first.iter().filter(|other| other.folder != base.folder) {
        let is_newest_of_other_region = seen.insert(other.region());
        let descends =
            other.end.vector.descends(&restored.vector) && other.lineage.contains(base.end.author);
        let is_misdated = other.is_in_future && !base.is_in_future;
        if (is_newest_of_other_region || descends || is_misdated)
            && !restored.vector.descends(&other.end.vector)
            && named.insert(other.region())
        {
            reasons.push(format!("{} has other changes", other.location.display()));
        }
    }
    reasons
}
