//! `tombolo put TABLE --from FILE` writes the items of a file in concurrent batches.
//!
//! The first pass checks the whole file, so that a faulty file changes nothing. The second pass writes. Items
//! of one key are written in file order; others may overtake each other. If the region refuses an item, the
//! load reports its line and continues. If the region is overloaded, the load retries for a while. If it
//! stays so, is full, or cannot be reached, the load stops; [`writer`] explains why it can be repeated. A
//! session needs each response's token for the next write, so it makes all batches sequential.

mod batch;
mod dry_run;
mod existing;
mod lanes;
mod parts;
mod preview;
mod progress;
mod revisions;
pub(super) mod whole;
mod writer;

use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::thread;

use tombolo_bodies::tables::TableBody;
use tombolo_files::{ItemFile, SeenKeys};

use self::batch::BatchWriter;
use self::existing::ExistingItems;
use self::lanes::Lanes;
use self::progress::LoadProgress;
use self::writer::{ItemWriter, WriteMode};
use super::CommandContext;
use super::tables;
use crate::cli::Put;
use crate::commands::pacer::RestPacer;
use crate::failure::CliError;
use crate::output::{self, plain, print_note};

/// The number of concurrent requests.
pub(super) const JOBS: usize = 8;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    arguments: &Put,
    file: &Path,
) -> Result<(), CliError> {
    // A wrong address or token fails before a pipe is read. Only the file tells whether the table must exist.
    let found =
        if arguments.loading.dry_run { None } else { whole::target::find(cx, &arguments.table)? };
    let mut source = ItemFile::open(file, arguments.loading.options(), output::progress)?;
    if whole::recognizes(arguments, &source) {
        return whole::run(cx, arguments, &source);
    }
    if arguments.loading.dry_run {
        return preview::show(cx, arguments, &mut source);
    }
    let table = match found {
        Some(table) => table,
        None => tables::fetch(cx, &arguments.table)?,
    };
    let progress = LoadProgress::new(source.bar());
    check(arguments, &table, &mut source, &progress)?;
    let read = send(cx, arguments, &table, &mut source, &progress);
    cx.printer.line(&progress.summary(cx.printer.format, &arguments.summary_fields))?;
    read?;
    progress.outcome()
}

/// Sends all items to the region, which in a dry run only tries them. It fails if the file cannot be read.
fn send(
    cx: &CommandContext<'_>,
    arguments: &Put,
    table: &TableBody,
    source: &mut ItemFile,
    progress: &LoadProgress,
) -> Result<(), CliError> {
    let mode = WriteMode::of(table);
    let has_default_ttl = table.ttl_ms.is_some();
    source.bar().set_message(if arguments.loading.dry_run { "trying" } else { "writing" });
    let jobs = if cx.options.session.is_some() { 1 } else { JOBS };
    let single =
        ItemWriter { client: &cx.client, url: &cx.options.url, arguments, mode, has_default_ttl };
    let existing = ExistingItems::new(cx, &arguments.table, Some(table), progress);
    let pacer = RestPacer::new(cx, arguments.loading.pacing(), source.bar());
    let writer = BatchWriter::new(single, existing, pacer, progress);
    let read = thread::scope(|scope| {
        let mut lanes = Lanes::new((0..jobs).map(|_| {
            let (queue, batches) = sync_channel(1);
            let writer = &writer;
            scope.spawn(move || batches.into_iter().for_each(|items| writer.write(items)));
            queue
        }));
        let read = distribute(arguments, source, &mut lanes, progress);
        lanes.flush();
        if read.is_ok() && !progress.is_stopped() {
            follow(source, mode, &mut lanes, progress);
        }
        read
    });
    source.bar().finish_and_clear();
    read
}

/// The first pass: reads all items and refuses the file at the first fault.
fn check(
    arguments: &Put,
    table: &TableBody,
    source: &mut ItemFile,
    progress: &LoadProgress,
) -> Result<(), CliError> {
    let mode = WriteMode::of(table);
    if table.r#type == "revisions" {
        source.keep_revisions();
    }
    let mut items = source.items()?;
    source.bar().set_message("checking");
    // The last entry of a key wins, except in tables that keep the first write: there a second entry
    // would be lost.
    let mut keys = mode.keeps_the_first().then(SeenKeys::default);
    while let Some(item) = items.next_item()? {
        if revisions::is_revision(&item) {
            revisions::check_options(arguments)?;
        }
        let checked = mode.check(&item).and_then(|()| match &mut keys {
            Some(keys) => keys.insert(&item.key, item.at),
            None => Ok(()),
        });
        checked.map_err(|error| source.error(error))?;
    }
    let mut notes = items.notes();
    notes.extend(keys.and_then(|keys| keys.note()));
    notes.dedup();
    for note in notes {
        source.bar().suspend(|| print_note(&note));
    }
    for note in items.omissions().notes() {
        progress.leave_out(&plain(&note));
    }
    Ok(())
}

/// The second pass: hands each item to the thread that writes its key, until the load is over.
fn distribute(
    arguments: &Put,
    source: &ItemFile,
    lanes: &mut Lanes,
    progress: &LoadProgress,
) -> Result<(), CliError> {
    let mut items = source.items()?;
    let refuses_repeats = arguments.loading.dry_run && arguments.writing.if_absent;
    let mut keys = SeenKeys::default();
    while !progress.is_stopped() {
        let Some(item) = items.next_item()? else { break };
        progress.count_read();
        if refuses_repeats && keys.insert(&item.key, item.at).is_err() {
            progress.failed(item.at, &dry_run::repeated_key());
        } else {
            lanes.push(item);
        }
    }
    Ok(())
}

/// After the second pass: writes each further line of a stream when it comes.
fn follow(source: &mut ItemFile, mode: WriteMode, lanes: &mut Lanes, progress: &LoadProgress) {
    if source.is_stream() {
        print_note("the input is still open; writing further lines as they arrive");
    }
    while !progress.is_stopped() {
        let Some(item) = source.next_of_stream() else { break };
        progress.count_read();
        match item.and_then(|item| mode.check(&item).map(|()| item)) {
            Err(error) => progress.refused(&source.error(error).into()),
            Ok(item) => lanes.push(item),
        }
        if !source.has_line() {
            lanes.flush();
        }
    }
    lanes.flush();
}
