//! A plain import copies each key once, and deletes nothing.

use std::time::Duration;

use indicatif::ProgressBar;
use serde_json::json;
use tombolo_resp::Reply;

use super::copier::Copier;
use super::info::selectable_databases;
use super::miss::{Miss, about_key};
use super::replication::{ReplicationState, await_replicated};
use super::route::{DatabasePair, Route, ServerPair};
use super::scan::KeyScan;
use crate::cli::OutputFormat;
use crate::commands::pacer::Pacer;
use crate::failure::CliError;
use crate::output::{Printer, print_note, progress};

/// The wait for the target's other regions, before those that lack the keys are named.
const IMPORT_REPLICATION_WAIT: Duration = Duration::from_secs(2);

#[derive(Default)]
struct CopyCounts {
    written: u64,
    gone: u64,
    failed: u64,
}

pub(super) fn run(route: &Route, printer: &mut Printer) -> Result<(), CliError> {
    let mut servers = route.open()?;
    servers.print_warnings();
    for gap in ReplicationState::read(&mut servers.source)?.cut_off() {
        print_note(&format!("{}; the copy may be out of date", gap.cause));
    }
    let mut databases = match route.from.database {
        Some(database) => vec![database],
        None => servers.source.info.listed_databases(),
    };
    if databases.is_empty() {
        databases = selectable_databases(&mut servers.source.connection)?;
    }
    let bar = progress(None);
    bar.enable_steady_tick(Duration::from_millis(100));
    let mut counts = CopyCounts::default();
    let copy = |database| {
        copy_database(&mut servers, route.pair(database), &route.pacer, &bar, &mut counts)
    };
    let ended = databases.into_iter().try_for_each(copy);
    bar.finish_and_clear();
    let CopyCounts { written, gone, failed } = counts;
    printer.line(&match printer.format {
        OutputFormat::Json => {
            json!({"written": written, "not_written": failed, "gone": gone}).to_string()
        }
        OutputFormat::Table if gone == 0 => format!("{written} written, {failed} not written"),
        OutputFormat::Table => format!(
            "{written} written, {failed} not written; {gone} expired or were deleted meanwhile"
        ),
    })?;
    ended.map_err(|failure| CliError::Advised {
        failure: Box::new(failure),
        advice: "The import is incomplete. Run the command again.".to_owned(),
    })?;
    for gap in await_replicated(&mut servers.target, IMPORT_REPLICATION_WAIT)? {
        print_note(&format!("{}; do not switch before --compare exits with 0", gap.cause));
    }
    let has_expiring_fields = route.note_expiring_fields(&servers.source.info);
    if failed > 0 {
        return Err(CliError::PartialLoad { failed, seen: written + gone + failed, code: 4 });
    }
    if has_expiring_fields { Err(CliError::LeftOut) } else { Ok(()) }
}

fn copy_database(
    servers: &mut ServerPair,
    pair: DatabasePair,
    pacer: &Pacer,
    bar: &ProgressBar,
    counts: &mut CopyCounts,
) -> Result<(), CliError> {
    servers.source.connection.enter(pair.from)?;
    let total = match servers.source.connection.call(&[b"DBSIZE"])? {
        Reply::Integer(total) => format!(" of {total}"),
        _ => String::new(),
    };
    let mut scan = KeyScan::new(pair.from);
    let mut seen = 0;
    while let Some(names) = scan.next_page(&mut servers.source.connection)? {
        bar.set_message(format!("database {}: {seen}{total} keys", pair.from));
        seen += names.len();
        let mut copier = Copier::new(servers, None, Some(pacer), bar);
        let ended = copier.copy(pair, &names);
        for (name, outcome) in copier.outcomes {
            match outcome {
                Ok(()) => counts.written += 1,
                Err(Miss::Gone) => counts.gone += 1,
                Err(Miss::Unreadable(error) | Miss::Refused(error)) => {
                    counts.failed += 1;
                    bar.suspend(|| print_note(&about_key(pair.from, &name, &error)));
                }
                Err(Miss::Stopped(failure)) => return Err(failure),
            }
        }
        ended?;
    }
    Ok(())
}
