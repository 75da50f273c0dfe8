//! `tombolo put TABLE --from FILE` writes the items of a file concurrently.
//!
//! The first pass checks the whole file, so that a faulty file changes nothing. The second pass writes. Items
//! of one key are written in file order; others may overtake each other. If the region refuses an item, the
//! load reports its line and continues. If the region is overloaded, the load retries for a while. If it
//! stays so, is full, or cannot be reached, the load stops; [`writer`] explains why it can be repeated. A
//! session needs each response's token for the next write, so it makes all writes sequential.

mod preview;
mod progress;
mod retry;
mod writer;

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use self::progress::LoadProgress;
use self::retry::with_retries;
pub(super) use self::writer::put;
use self::writer::{WriteMode, Writer};
use super::CommandContext;
use crate::cli::Put;
use crate::failure::CliError;
use crate::files::{FileItem, ItemFile, SeenKeys};

/// The number of concurrent writes.
pub(super) const JOBS: usize = 8;
/// The queue capacity of each writer thread.
const QUEUE: usize = 4;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    arguments: &Put,
    file: &Path,
) -> Result<(), CliError> {
    if arguments.loading.dry_run {
        let mut source = ItemFile::open(file, arguments.loading.options())?;
        return preview::show(cx, &mut source);
    }
    // Fetch the table first: it must exist, and its definition decides the write mode.
    let mode = WriteMode::of_table(&cx.client, &cx.options.url, &arguments.table)?;
    let mut source = ItemFile::open(file, arguments.loading.options())?;
    check(&source, mode)?;
    let progress = LoadProgress::new(source.bar());
    let jobs = if cx.options.session.is_some() { 1 } else { JOBS };
    let writer = Writer { client: &cx.client, url: &cx.options.url, arguments, mode };
    let read = thread::scope(|scope| {
        let mut queues = Vec::new();
        for _ in 0..jobs {
            let (queue, items) = sync_channel(QUEUE);
            queues.push(queue);
            let (writer, progress) = (&writer, &progress);
            scope.spawn(move || write_all(writer, &items, progress));
        }
        let read = distribute(&source, &queues, &progress);
        if read.is_ok() && !progress.is_stopped() {
            follow(&mut source, mode, &queues, &progress);
        }
        read
    });
    source.bar().finish_and_clear();
    cx.printer.line(&progress.summary(cx.printer.format))?;
    read?;
    progress.outcome()
}

/// The first pass: reads all items and refuses the file at the first fault.
fn check(source: &ItemFile, mode: WriteMode) -> Result<(), CliError> {
    let mut items = source.items()?;
    source.bar().set_message("checking");
    // The last entry of a key wins, except in tables that keep the first write: there a second entry
    // would be lost.
    let mut keys = mode.keeps_the_first().then(SeenKeys::default);
    while let Some(item) = items.next_item()? {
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
        print_note(&note);
    }
    Ok(())
}

fn print_note(note: &str) {
    // A failed write to standard error cannot be reported.
    writeln!(io::stderr(), "tombolo: {note}").ok();
}

/// The second pass: hands each item to the thread that writes its key, until the load is over.
fn distribute(
    source: &ItemFile,
    queues: &[SyncSender<FileItem>],
    progress: &LoadProgress,
) -> Result<(), CliError> {
    let mut items = source.items()?;
    source.bar().set_message("writing");
    while !progress.is_stopped() {
        let Some(item) = items.next_item()? else { break };
        progress.count_read();
        if queue_for(queues, &item).send(item).is_err() {
            break;
        }
    }
    Ok(())
}

/// After the second pass: writes each further line of a stream when it comes.
fn follow(
    source: &mut ItemFile,
    mode: WriteMode,
    queues: &[SyncSender<FileItem>],
    progress: &LoadProgress,
) {
    if source.is_stream() {
        print_note("the input is still open; writing further lines as they arrive");
    }
    while !progress.is_stopped() {
        let Some(item) = source.next_of_stream() else { break };
        progress.count_read();
        match item.and_then(|item| mode.check(&item).map(|()| item)) {
            Err(error) => progress.refused(&source.error(error)),
            Ok(item) => {
                if queue_for(queues, &item).send(item).is_err() {
                    break;
                }
            }
        }
    }
}

fn queue_for<'a>(queues: &'a [SyncSender<FileItem>], item: &FileItem) -> &'a SyncSender<FileItem> {
    let mut hasher = DefaultHasher::new();
    item.key.hash(&mut hasher);
    let [.., low, last] = hasher.finish().to_be_bytes();
    &queues[usize::from(u16::from_be_bytes([low, last])) % queues.len()]
}

fn write_all(writer: &Writer<'_>, items: &Receiver<FileItem>, progress: &LoadProgress) {
    for item in items {
        if progress.is_stopped() {
            progress.count_abandoned(item.at);
            continue;
        }
        match with_retries(|| writer.write(&item), |pause| progress.continues_after(pause)) {
            Ok(outcome) => progress.wrote(&item, outcome),
            Err(failure) => progress.failed(item.at, &failure),
        }
    }
}
