//! `restore --until` turns a backup and its archive into a temporary backup of that time.
//!
//! ```text
//!  backups that cover the time, newest first ─▶ early refusals ─▶ replay ─▶ later facts ─▶ an ordinary restore
//! ```
//!
//! Another backup replaces a corrupt one only if it covers the same time. No other time is ever restored.

mod later;
mod shortfalls;

use anyhow::anyhow;
use tombolo_api::rfc3339;
use tombolo_storage::backup::archive::PieceName;

use self::shortfalls::RegionsAtTime;
use super::choice::{AttemptError, ChosenBackup};
use super::copy;
use super::replay::{self, Replay};
use super::search::{FoundBackup, Search};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// Returns a backup of the time `until_ms`. Fails with exit code 3 if no backup covers that time.
pub(super) fn choose(search: &mut Search<'_>, until_ms: u64) -> Result<ChosenBackup, CliError> {
    let mut advice = Vec::new();
    loop {
        search.complete()?;
        // The backup that was taken last has the least to replay.
        let mut covering: Vec<_> = search.candidates().filter(|it| it.covers(until_ms)).collect();
        covering.reverse();
        covering.sort_by_key(|backup| backup.is_in_future);
        search.check_one_history(&covering)?;
        let Some(&newest) = covering.first() else { break };
        let regions = RegionsAtTime::read(search, newest, until_ms)?;
        let base =
            covering.into_iter().min_by_key(|it| regions.count_ahead_of(it)).unwrap_or(newest);
        match attempt(search, base, until_ms) {
            Ok(mut backup) => {
                search.note_rest();
                backup.shortfalls = regions.shortfalls(base, &backup.unheard);
                return Ok(backup);
            }
            Err(AttemptError::Fatal(error)) => return Err(error),
            Err(AttemptError::Unreadable { cause, piece }) => {
                advice.extend(piece.and_then(|piece| without_piece(search, base, piece, until_ms)));
                let folder = base.folder.clone();
                search.discard(&folder, cause)?;
            }
        }
    }
    let ranges = describe(search.candidates());
    let time = rfc3339(until_ms);
    if search.failed().next().is_none() {
        if ranges.is_empty() {
            return Err(search.nothing_found());
        }
        let is_too_early = search.candidates().all(|it| it.manifest.taken_at_ms > until_ms);
        let location = search.wanted.from.to_owned();
        return Err(CliError::TimeNotCovered { location, time, ranges, is_too_early });
    }
    if !ranges.is_empty() {
        advice.push(format!("The other backups can restore:{ranges}"));
    }
    // A script's log needs the advice too, so it is a part of the failure.
    advice.insert(0, format!("no readable backup covers {time}, so nothing was restored"));
    Err(CliError::Repository(anyhow!(advice.join("\n"))))
}

fn attempt(
    search: &Search<'_>,
    base: &FoundBackup<'_>,
    until_ms: u64,
) -> Result<ChosenBackup, AttemptError> {
    let keeps_cluster = replay::keeps_cluster(search, base);
    if keeps_cluster {
        later::check_alone(search, base, until_ms, None)?;
    }
    let Search { arguments, wanted, .. } = *search;
    if arguments.all {
        copy::check_owner(&base.location, &base.manifest, arguments, wanted.settings)?;
    }
    copy::check_target(&base.location, &base.manifest, arguments, wanted.settings)?;
    let location = base.location.to_string_lossy();
    print_note(&plain(&format!("replaying {location} up to {}", rfc3339(until_ms))));
    let backup = Replay::new(search, base)?.to_time(until_ms)?;
    if keeps_cluster {
        later::check_alone(search, base, until_ms, Some(&backup))?;
    }
    if arguments.all {
        later::check_spaces(search, base, until_ms, &backup.catalog)?;
    }
    Ok(backup)
}

/// Tells what can be restored without an unreadable piece. An archive ends before a missing one.
fn without_piece(
    search: &Search<'_>,
    base: &FoundBackup<'_>,
    piece: PieceName,
    until_ms: u64,
) -> Option<String> {
    let (holder, index) = search.series(base).find_map(|backup| {
        Some((backup, backup.pieces.chain().iter().position(|name| *name == piece)?))
    })?;
    let end_ms = holder.manifest.until_ms(&holder.pieces.chain()[..index]);
    let result = if end_ms >= until_ms || holder.folder != base.folder {
        "this time can be restored, but changes that arrived late may be missing".to_owned()
    } else {
        let taken_at = rfc3339(holder.manifest.taken_at_ms);
        format!("that backup restores any time from {taken_at} to {}", rfc3339(end_ms))
    };
    Some(plain(&format!("If you move {piece} out of {}, {result}.", holder.location.display())))
}

/// Returns the times that `backups` restore, with a line break before each range. The oldest must come first.
fn describe<'a, 'b: 'a>(backups: impl Iterator<Item = &'a FoundBackup<'b>>) -> String {
    let mut ranges = Vec::<(u64, u64)>::new();
    for backup in backups {
        let from_ms = backup.manifest.taken_at_ms;
        match ranges.last_mut() {
            Some((_, end_ms)) if from_ms <= *end_ms + 1 => *end_ms = backup.end_ms.max(*end_ms),
            _ => ranges.push((from_ms, backup.end_ms)),
        }
    }
    let line = |(from_ms, until_ms): (u64, u64)| {
        if from_ms == until_ms {
            format!("\n  only {}, without an archive", rfc3339(from_ms))
        } else {
            format!("\n  {} to {}", rfc3339(from_ms), rfc3339(until_ms))
        }
    };
    ranges.into_iter().map(line).collect()
}
