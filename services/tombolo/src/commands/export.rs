//! `tombolo export`: writes the items of a table as a file that `put --from` loads.
//!
//! JSON lines are written as the pages arrive. The columns of CSV depend on all values, so there the
//! items are kept in a temporary file first. Each page shows one moment; the whole export does not.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};

use indicatif::ProgressBar;
use serde_json::value::RawValue;

use super::{Desk, scan};
use crate::cli::{Export, FileFormat};
use crate::failure::Failure;
use crate::files::{Columns, Item};
use crate::output::progress;

pub(super) fn run(desk: &mut Desk<'_>, arguments: &Export) -> Result<(), Failure> {
    let separator = match arguments.format {
        FileFormat::Json => {
            return each(desk, arguments, |desk, item| {
                desk.printer.line(item.to_json().as_str()).map_err(Failure::Output)
            });
        }
        FileFormat::Csv => b',',
        FileFormat::Tsv => b'\t',
    };
    let mut columns = Columns::default();
    let mut kept = BufWriter::new(tempfile::tempfile().map_err(temporary)?);
    each(desk, arguments, |_, item| {
        columns.see(item);
        writeln!(kept, "{}", item.to_json().as_str()).map_err(temporary)
    })?;
    let kept = kept.into_inner().map_err(|error| temporary(error.into_error()))?;
    write_table(desk, &columns, kept, separator)
}

/// Passes every exported item to `take`.
fn each(
    desk: &mut Desk<'_>,
    arguments: &Export,
    mut take: impl FnMut(&mut Desk<'_>, &Item) -> Result<(), Failure>,
) -> Result<(), Failure> {
    // A progress count would garble items printed to the same terminal.
    let bar = if desk.printer.is_terminal() { ProgressBar::hidden() } else { progress(None) };
    let mut seen = 0;
    let mut pages = scan::pages(&arguments.items);
    while let Some(page) = pages.next_page(&desk.client, &desk.asking.url)? {
        seen += page.len();
        for item in page {
            take(desk, &Item::of_answer(&item)?)?;
        }
        bar.set_message(format!("{seen} items"));
        bar.tick();
    }
    bar.finish_and_clear();
    Ok(())
}

fn write_table(
    desk: &mut Desk<'_>,
    columns: &Columns,
    mut kept: File,
    separator: u8,
) -> Result<(), Failure> {
    kept.rewind().map_err(temporary)?;
    let out = desk.printer.out();
    let mut table = csv::WriterBuilder::new().delimiter(separator).from_writer(out);
    table.write_record(columns.names()).map_err(output)?;
    for line in BufReader::new(kept).lines() {
        let line = line.map_err(temporary)?;
        let item: &RawValue =
            serde_json::from_str(&line).map_err(|error| temporary(error.into()))?;
        table.write_record(columns.row(&Item::of_answer(item)?)).map_err(output)?;
    }
    table.flush().map_err(Failure::Output)
}

/// Unwraps a CSV error, so that a closed pipe is recognized.
fn output(error: csv::Error) -> Failure {
    match error.into_kind() {
        csv::ErrorKind::Io(error) => Failure::Output(error),
        other => Failure::Output(io::Error::other(format!("{other:?}"))),
    }
}

fn temporary(source: io::Error) -> Failure {
    Failure::Input { what: "the temporary file of the export".to_owned(), source }
}
