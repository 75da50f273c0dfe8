//! `put --from` loads a whole export in two passes, like any file: it checks all lines, and then sends them as they are.
//!
//! In between it defines the table, unless that exists. A dry run asks the region to check the lines instead.

mod sender;
pub(in crate::commands) mod target;

use std::io::BufRead;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use serde_json::json;
use tombolo_files::whole::{
    ExportFileError, ExportHeader, ExportReader, LineError, LineHead, WholeLine,
};
use tombolo_files::{FileFault, InputFormat, ItemFile, LocatedFault, TextPosition};
use tombolo_replication::request::ENTRIES_MAX;

pub(super) use self::sender::outcome_of;
use self::sender::{LineBatch, LineSender};
use super::JOBS;
use super::existing::ExistingItems;
use super::progress::LoadProgress;
use crate::cli::{OutputFormat, Put};
use crate::commands::CommandContext;
use crate::commands::pacer::RestPacer;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// A request takes no further line beyond this size.
const REQUEST_BYTES: usize = 256 << 10;

/// Returns true if the file is a whole export.
pub(super) fn recognizes(arguments: &Put, source: &ItemFile) -> bool {
    if !matches!(arguments.loading.options().format, None | Some(InputFormat::Json)) {
        return false;
    }
    // The reader of other files meets a fault again, and reports it.
    source.raw_text().is_ok_and(|mut text| text.fill_buf().is_ok_and(ExportHeader::begins))
}

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    arguments: &Put,
    source: &ItemFile,
) -> Result<(), CliError> {
    if arguments.ttl.is_some()
        || arguments.writing.if_absent
        || !arguments.loading.options().key.is_empty()
    {
        let detail = "a whole export loads as it is, without --key, --ttl and --if-absent";
        return Err(CliError::Usage { detail: detail.to_owned() });
    }
    let (header, items) = check(source)?;
    if let Some(note) = header.note() {
        print_note(&note);
    }
    let name = &arguments.table;
    let existing = match target::find(cx, name) {
        Err(failure @ CliError::Unreachable { .. }) if arguments.loading.dry_run => {
            print_note(&format!("only the file is checked: {failure}"));
            return report_dry_run(cx, items);
        }
        found => found?,
    };
    if let Some(existing) = &existing {
        target::check(existing, &header)?;
        target::note_differences(existing, &header);
    }
    target::rehearse(cx, name, &header.definition)?;
    if existing.is_none() && !arguments.loading.dry_run {
        target::define(cx, name, &header)?;
        print_note(&format!("defined {name} as in the whole export of {}", plain(&header.table)));
    }

    let progress = LoadProgress::new(source.bar());
    let jobs = if cx.options.session.is_some() { 1 } else { JOBS };
    let dry_run = arguments.loading.dry_run.then_some(&header.definition);
    let url = &cx.options.url;
    let existing = ExistingItems::new(cx, name, existing.as_ref(), &progress);
    let pacer = RestPacer::new(cx, arguments.loading.pacing(), source.bar());
    let sender = LineSender {
        client: &cx.client,
        url,
        arguments,
        dry_run,
        existing,
        pacer,
        progress: &progress,
    };
    let read = thread::scope(|scope| {
        let spawn = |_| {
            let (lane, batches) = sync_channel(0);
            let sender = &sender;
            scope.spawn(move || sender.send_all(batches));
            lane
        };
        distribute(source, &(0..jobs).map(spawn).collect::<Vec<_>>(), &progress)
    });
    source.bar().finish_and_clear();
    if dry_run.is_some() {
        read?;
        report_dry_run(cx, progress.written())?;
        return progress.foreseen_outcome();
    }
    cx.printer.line(&progress.summary(cx.printer.format, &arguments.summary_fields))?;
    read.and(progress.outcome())
}

/// The first pass. Returns the header and the number of items.
fn check(source: &ItemFile) -> Result<(ExportHeader, u64), CliError> {
    let (reader, header) = open(source)?;
    source.bar().set_message("checking");
    let Some(Ok(data_type)) = header.definition["type"].as_str().map(str::parse) else {
        let error = LineError::Malformed("the definition has no known `type`");
        return Err(refusal(source, 1, error.into()));
    };
    let mut items = 0;
    let mut last_key = None;
    read_lines(source, reader, |_, text| {
        let key = Some(WholeLine::parse(text, data_type)?.key);
        items += u64::from(key != last_key);
        last_key = key;
        Ok(true)
    })?;
    Ok((header, items))
}

/// The second pass: hands batches to the lanes in turn. All lines of one key take the same lane.
fn distribute(
    source: &ItemFile,
    lanes: &[SyncSender<LineBatch>],
    progress: &LoadProgress,
) -> Result<(), CliError> {
    let (reader, _) = open(source)?;
    source.bar().set_message("writing");
    let mut batch = LineBatch::default();
    let mut lane = 0;
    // Only a thread that has panicked closes its lane, and its scope reports that.
    let send = |lane: usize, batch| drop(lanes[lane % lanes.len()].send(batch));
    read_lines(source, reader, |at, text| {
        let head = LineHead::parse(text)?;
        // A request with many slow lines would outlast its timeout.
        let is_full = head.is_slow()
            || batch.lines.len() == ENTRIES_MAX
            || batch.text.len() + text.len() > REQUEST_BYTES;
        if let Some((_, last_key)) = batch.lines.last()
            && is_full
        {
            let is_new_key = *last_key != head.key;
            send(lane, core::mem::take(&mut batch));
            lane += usize::from(is_new_key);
        }
        batch.add(at, head.key, text);
        Ok(!progress.is_stopped())
    })?;
    if !batch.lines.is_empty() {
        send(lane, batch);
    }
    Ok(())
}

fn open(source: &ItemFile) -> Result<(ExportReader<impl BufRead>, ExportHeader), CliError> {
    ExportReader::open(source.raw_text()?).map_err(|error| refusal(source, 1, error))
}

/// Passes each line of an item to `visit`, while that returns true.
fn read_lines(
    source: &ItemFile,
    mut reader: ExportReader<impl BufRead>,
    mut visit: impl FnMut(TextPosition, &str) -> Result<bool, LineError>,
) -> Result<(), CliError> {
    let mut read = || {
        while let Some((number, text)) = reader.next_line()? {
            if !visit(TextPosition::line(number), text)? {
                break;
            }
        }
        Ok(())
    };
    read().map_err(|error| refusal(source, reader.line_number(), error))
}

fn refusal(source: &ItemFile, line: u64, error: ExportFileError) -> CliError {
    let at = TextPosition::line(line);
    let fault = match error {
        ExportFileError::Unreadable(error) => LocatedFault::from_io(error, at),
        error => FileFault::WholeExport { cause: error.to_string() }.at(at),
    };
    source.error(fault).into()
}

fn report_dry_run(cx: &mut CommandContext<'_>, items: u64) -> Result<(), CliError> {
    Ok(cx.printer.line(&match cx.printer.format {
        OutputFormat::Json => json!({"first": [], "would_write": items}).to_string(),
        OutputFormat::Table => format!("{items} would be written"),
    })?)
}
