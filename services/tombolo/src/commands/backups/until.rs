//! `restore --until` turns a backup and its archive into a temporary backup of that time.
//!
//! ```text
//!  backups that cover the time, newest first ─▶ early refusals ─▶ replay ─▶ later facts ─▶ an ordinary restore
//! ```
//!
//! Another backup replaces a corrupt one only if it covers the same time. No other time is ever restored.

mod later;
mod replay;
mod search;

use anyhow::anyhow;
use serde_json::{Map, Value, json};
use tombolo_api::rfc3339;
use tombolo_storage::backup::archive::{PieceName, Replayed};
use tombolo_storage::backup::check_vacant;

use self::search::{FoundBackup, Search};
use super::choice::{ChosenBackup, Wanted};
use super::{copy, source};
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The reason why one backup has given no result.
enum AttemptError {
    /// One of its files is corrupt, missing or forbidden, so another backup may succeed.
    Unreadable {
        cause: String,
        piece: Option<PieceName>,
    },
    Fatal(CliError),
}

impl From<CliError> for AttemptError {
    fn from(error: CliError) -> Self {
        Self::Fatal(error)
    }
}

/// Returns a backup of the time `until_ms`. Fails with exit code 3 if no backup covers that time.
pub(super) fn choose(
    arguments: &Restore,
    wanted: Wanted<'_>,
    until_ms: u64,
) -> Result<ChosenBackup, CliError> {
    let (root, named) = search::locate(wanted)?;
    let repository = source::repository(&root, wanted.settings)?;
    let search = Search::new(arguments, wanted, until_ms, &*repository, named)?;
    let mut advice = Vec::new();
    let mut failed = Vec::new();
    for base in search.covering() {
        let location = plain(&base.location.to_string_lossy());
        match attempt(&search, base) {
            Ok(backup) => return Ok(backup),
            Err(AttemptError::Fatal(error)) => return Err(error),
            Err(AttemptError::Unreadable { cause, piece }) => {
                print_note(&format!("warning: skipping {location}: {}", plain(&cause)));
                advice.extend(piece.and_then(|piece| without_piece(&search, base, piece)));
                failed.push(&base.folder);
            }
        }
    }
    let ranges = search::describe(search.candidates().filter(|it| !failed.contains(&&it.folder)));
    let time = rfc3339(until_ms);
    if failed.is_empty() {
        let is_too_early = search.candidates().all(|it| it.manifest.taken_at_ms > until_ms);
        let location = wanted.from.to_owned();
        return Err(CliError::TimeNotCovered { location, time, ranges, is_too_early });
    }
    if !ranges.is_empty() {
        advice.push(format!("The other backups can restore:{ranges}"));
    }
    // A script's log needs the advice too, so it is a part of the failure.
    advice.insert(0, format!("no readable backup covers {time}, so nothing was restored"));
    Err(CliError::Repository(anyhow!(advice.join("\n"))))
}

fn attempt(search: &Search<'_>, base: &FoundBackup<'_>) -> Result<ChosenBackup, AttemptError> {
    let Search { arguments, wanted, until_ms, .. } = *search;
    let is_whole = arguments.table.is_none();
    let is_same_cluster = wanted
        .settings
        .is_none_or(|settings| settings.cluster.id.as_str() == base.manifest.cluster);
    let keeps_cluster = is_whole && is_same_cluster;
    if keeps_cluster {
        later::check_alone(search, base, None)?;
    }
    if is_whole {
        check_target(search, base)?;
    }
    let location = base.location.to_string_lossy();
    print_note(&plain(&format!("replaying {location} up to {}", rfc3339(until_ms))));
    let (directory, replayed) = replay::run(search, base)?;
    if keeps_cluster {
        later::copy_tokens(search, base, directory.path())?;
    }
    let destination = copy::destination(arguments, wanted.settings);
    let mut backup = ChosenBackup::verify(&base.location, Some(directory), &destination)?;
    if keeps_cluster {
        later::check_alone(search, base, Some(&backup))?;
    }
    if arguments.all {
        later::check_spaces(search, base, &backup.catalog)?;
    }
    report(&replayed);
    backup.replay_fields = fields(&replayed);
    Ok(backup)
}

/// Finds before the long work what the restore would refuse after it.
fn check_target(search: &Search<'_>, base: &FoundBackup<'_>) -> Result<(), CliError> {
    let arguments = search.arguments;
    let settings = search.wanted.settings;
    let destination = copy::destination(arguments, settings);
    let refused = |error| copy::failure(&base.location, &destination, error);
    if let Some(settings) = settings.filter(|_| !arguments.foreign) {
        let owned = base.manifest.check_owner(settings.cluster.id.as_str(), settings.region.name);
        owned.map_err(refused)?;
    }
    // A repeated --all accepts the result of its earlier run.
    if arguments.all || source::is_url(&destination) {
        return Ok(());
    }
    check_vacant(&destination).map_err(refused)
}

/// Tells what can be restored without an unreadable piece. An archive ends before a missing one.
fn without_piece(search: &Search<'_>, base: &FoundBackup<'_>, piece: PieceName) -> Option<String> {
    let (holder, index) = search.series(base).find_map(|backup| {
        Some((backup, backup.pieces.chain().iter().position(|name| *name == piece)?))
    })?;
    let until_ms = holder.manifest.until_ms(&holder.pieces.chain()[..index]);
    let result = if until_ms >= search.until_ms || holder.folder != base.folder {
        "this time can be restored, but changes that arrived late may be missing".to_owned()
    } else {
        let taken_at = rfc3339(holder.manifest.taken_at_ms);
        format!("that backup restores any time from {taken_at} to {}", rfc3339(until_ms))
    };
    Some(plain(&format!("If you move {piece} out of {}, {result}.", holder.location.display())))
}

fn report(replayed: &Replayed) {
    print_note(&format!("archived changes replayed: {}", replayed.changes));
    if replayed.without_cause > 0 {
        print_note(&format!(
            "warning: changes left out because they depend on a later or missing one: {}",
            replayed.without_cause
        ));
    }
    for (member, heard_ms) in &replayed.unheard {
        let since = heard_at(*heard_ms).map(|time| format!(" since {time}")).unwrap_or_default();
        print_note(&format!(
            "warning: the archive has not heard from {member}{since}, so its last writes may be missing"
        ));
    }
}

fn heard_at(heard_ms: u64) -> Option<String> {
    (heard_ms > 0).then(|| rfc3339(heard_ms))
}

fn fields(replayed: &Replayed) -> Map<String, Value> {
    let unheard = replayed
        .unheard
        .iter()
        .map(|(member, heard_ms)| json!({"region": member.as_str(), "since": heard_at(*heard_ms)}));
    Map::from_iter([
        ("until".to_owned(), json!(rfc3339(replayed.manifest.taken_at_ms))),
        ("replayed".to_owned(), json!(replayed.changes)),
        ("without_cause".to_owned(), json!(replayed.without_cause)),
        ("unheard".to_owned(), unheard.collect()),
    ])
}
