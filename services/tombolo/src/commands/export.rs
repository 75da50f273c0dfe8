//! `tombolo export`: writes the items of a table as a file that `put --from` loads.
//!
//! JSON lines are written as the pages arrive. The columns of CSV depend on all values, so there the
//! items are kept in a temporary file first. Each page shows one moment; the export in all does not.

mod whole;

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};

use indicatif::ProgressBar;
use serde_json::value::RawValue;
use tombolo_datatypes::DataType;
use tombolo_datatypes::JsonText;
use tombolo_files::{Columns, FileItem, ItemContent, ItemExpiry, Omissions, TextPosition};

pub(super) use self::whole::advise_upgrade;
use super::tables;
use super::{CommandContext, scan};
use crate::cli::{Export, FileFormat};
use crate::client::RestTarget;
use crate::failure::CliError;
use crate::output::{plain, print_note, progress};

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Export) -> Result<(), CliError> {
    let separator = match arguments.format {
        FileFormat::Json if arguments.whole => return whole::run(cx, &arguments.items),
        _ if arguments.whole => {
            return Err(CliError::Usage { detail: "--whole needs --format json".to_owned() });
        }
        FileFormat::Json if arguments.bom => {
            let detail = "--bom needs --format csv or --format tsv".to_owned();
            return Err(CliError::Usage { detail });
        }
        FileFormat::Json => {
            return for_each_item(cx, arguments, |cx, item| {
                cx.printer.line(item.to_json().as_str()).map_err(CliError::Output)
            });
        }
        FileFormat::Csv => b',',
        FileFormat::Tsv => b'\t',
    };
    let mut columns = Columns::default();
    let mut spool = BufWriter::new(tempfile::tempfile().map_err(temporary)?);
    for_each_item(cx, arguments, |_, item| {
        columns.observe(item);
        writeln!(spool, "{}", item.to_json().as_str()).map_err(temporary)
    })?;
    let spool = spool.into_inner().map_err(|error| temporary(error.into_error()))?;
    if arguments.bom {
        write!(cx.printer.out(), "\u{feff}").map_err(CliError::Output)?;
    }
    write_table(cx, &columns, spool, separator)
}

fn for_each_item(
    cx: &mut CommandContext<'_>,
    arguments: &Export,
    mut visit: impl FnMut(&mut CommandContext<'_>, &FileItem) -> Result<(), CliError>,
) -> Result<(), CliError> {
    // A progress count would garble items printed to the same terminal.
    let bar = if cx.printer.is_terminal() { ProgressBar::hidden() } else { progress(None) };
    let mut seen = 0;
    let mut unloadable = 0;
    let table = &arguments.items.table;
    let definition = tables::fetch(cx, table)?;
    let has_default_ttl = definition.ttl_ms.is_some();
    let is_text = definition.r#type.parse().is_ok_and(DataType::is_text);
    if let Ok(data_type) = definition.r#type.parse() {
        if let Some(omitted) = beside_values(data_type) {
            print_note(&format!(
                "only values are copied, without {omitted}; export with --whole to keep those"
            ));
        }
        if data_type.is_redis() && arguments.format != FileFormat::Json {
            let detail = "a redis table needs --format json, which keeps types and encodings";
            return Err(CliError::Usage { detail: detail.to_owned() });
        }
    }
    let mut pages = scan::pages(&arguments.items, RestTarget::table(table).segment("items"));
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        seen += page.len();
        for item in page {
            let mut item = parse_item(&item)?;
            if is_text {
                check_text(&item)?;
            }
            // The lack of a deadline needs a mark only where a load would apply a default.
            if item.expiry == ItemExpiry::Never && !has_default_ttl {
                item.expiry = ItemExpiry::Unnamed;
            }
            unloadable += usize::from(!item.redis.is_empty() && !item.is_redis_text());
            visit(cx, &item)?;
        }
        bar.set_message(format!("{seen} items"));
        bar.tick();
    }
    bar.finish_and_clear();
    if unloadable > 0 {
        print_note(&format!(
            "`put --from` cannot load {unloadable} of these keys, which are no strings of UTF-8 text; export with --whole to keep them"
        ));
    }
    Ok(())
}

/// Fails if the region could not load a text. A scan shows `null` for it, and the file would lack its content.
fn check_text(item: &FileItem) -> Result<(), CliError> {
    if matches!(&item.content, ItemContent::Value(value) if value.as_str() == "null") {
        return Err(CliError::TextExceedsMemory { key: item.key.clone() });
    }
    Ok(())
}

/// Describes what items of this type hold beside their values.
pub(super) fn beside_values(data_type: DataType) -> Option<&'static str> {
    if data_type.is_text() {
        Some("formatting, maps, XML and the ids of edits")
    } else {
        data_type.is_synced().then_some("attachments, deletions and revision ids")
    }
}

fn write_table(
    cx: &mut CommandContext<'_>,
    columns: &Columns,
    mut spool: File,
    separator: u8,
) -> Result<(), CliError> {
    spool.rewind().map_err(temporary)?;
    let out = cx.printer.out();
    let mut table = csv::WriterBuilder::new().delimiter(separator).from_writer(out);
    table.write_record(columns.names()).map_err(output)?;
    for line in BufReader::new(spool).lines() {
        let line = line.map_err(temporary)?;
        let item: &RawValue =
            serde_json::from_str(&line).map_err(|error| temporary(error.into()))?;
        table.write_record(columns.row(&parse_item(item)?)).map_err(output)?;
    }
    table.flush().map_err(CliError::Output)
}

/// Parses an item from a region's response.
fn parse_item(response: &RawValue) -> Result<FileItem, CliError> {
    let json = JsonText::from_checked(response.get());
    FileItem::read(TextPosition::START, &json).map_err(|error| CliError::BadResponse {
        url: "an item".to_owned(),
        detail: error.fault.to_string(),
    })
}

/// Unwraps a CSV error, so that a closed pipe is recognized.
fn output(error: csv::Error) -> CliError {
    match error.into_kind() {
        csv::ErrorKind::Io(error) => CliError::Output(error),
        other => CliError::Output(io::Error::other(format!("{other:?}"))),
    }
}

pub(super) fn temporary(source: io::Error) -> CliError {
    CliError::Temporary { folder: std::env::temp_dir(), source }
}

/// Names what a copy lacks, and fails if it lacks anything.
pub(super) fn report_omissions(heading: &str, omissions: &Omissions) -> Result<(), CliError> {
    for note in omissions.notes() {
        print_note(&format!("{heading}: {}", plain(&note)));
    }
    if omissions.is_empty() { Ok(()) } else { Err(CliError::LeftOut) }
}
