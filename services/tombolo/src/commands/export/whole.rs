//! `tombolo export --whole` copies the region's pages into a file, and knows no data type.
//!
//! A failed export lacks its last line, so no load takes it for the whole table. An export that
//! only leaves parts of items out has that line, and fails after it.

use indicatif::ProgressBar;
use serde_json::{Value, json};
use tombolo_bodies::resolvers::ResolverBody;
use tombolo_bodies::whole::ExportPageBody;
use tombolo_files::Omissions;
use tombolo_files::whole::{ExportHeader, ExportWriter, LineHead, WHOLE_LINE_BYTES_MAX};

use super::report_omissions;
use crate::cli::RangeArgs;
use crate::client::{RestCall, RestTarget};
use crate::commands::{CommandContext, resolvers, scan};
use crate::failure::CliError;
use crate::output::{print_note, progress};

pub(super) fn run(cx: &mut CommandContext<'_>, items: &RangeArgs) -> Result<(), CliError> {
    let mut page = fetch(cx, items, None)?;
    let table_id = page.table_id.clone();
    let mut omissions = Omissions::default();
    let source = function_source(cx, &page.definition, &mut omissions);
    let header = ExportHeader::new(&items.table, page.definition.take(), source);
    let mut writer = ExportWriter::begin(cx.printer.out(), &header)?;
    // A progress count would garble lines printed to the same terminal.
    let bar = if cx.printer.is_terminal() { ProgressBar::hidden() } else { progress(None) };
    let mut last_key = String::new();
    let mut count = 0;
    loop {
        for line in &page.lines {
            let LineHead { key, .. } =
                LineHead::parse(line.get()).map_err(|error| invalid(error.to_string()))?;
            if key != last_key && items.limit == Some(count) {
                page.omitted.retain(|omission| omission.key < key);
                page.next = None;
                break;
            }
            count += u64::from(key != last_key);
            last_key = key;
            writer.add(cx.printer.out(), line)?;
        }
        omissions.add_all(&page.omitted);
        bar.set_message(format!("{count} items"));
        bar.tick();
        let Some(cursor) = page.next else { break };
        page = fetch(cx, items, Some(&cursor))?;
        if page.table_id != table_id {
            return Err(invalid("the table was dropped during the export".to_owned()));
        }
    }
    bar.finish_and_clear();
    writer.end(cx.printer.out())?;
    report_omissions("not exported", &omissions)
}

fn fetch(
    cx: &CommandContext<'_>,
    items: &RangeArgs,
    cursor: Option<&str>,
) -> Result<ExportPageBody, CliError> {
    let target = scan::within(items, RestTarget::table(&items.table).segment("export"));
    let call = RestCall::new("POST", &cx.options.url, target).read_only();
    let call = call.answered_within(WHOLE_LINE_BYTES_MAX as u64);
    cx.client.send(call.json(json!({"cursor": cursor}).to_string())).map_err(advise_upgrade)?.read()
}

/// Explains the refusal of a region that knows no whole exports.
pub(in crate::commands) fn advise_upgrade(failure: CliError) -> CliError {
    if !matches!(&failure, CliError::Refused(problem) if problem.code() == Some("no_such_route")) {
        return failure;
    }
    let advice = "The region's release has no whole exports. Upgrade it first.".to_owned();
    CliError::Advised { failure: Box::new(failure), advice }
}

/// Returns the source of the table's resolver, if it has one and the token may read it.
fn function_source(
    cx: &CommandContext<'_>,
    definition: &Value,
    omissions: &mut Omissions,
) -> Option<String> {
    let name = definition["function"].as_str()?;
    match resolvers::send(cx, "GET", name).and_then(|reply| reply.read::<ResolverBody>()) {
        Ok(function) => function.source,
        Err(failure) => {
            print_note(&format!("cannot read the table's function: {failure}"));
            omissions.add("the function, so install it before a load", name);
            None
        }
    }
}

fn invalid(detail: String) -> CliError {
    CliError::BadResponse { url: "the export".to_owned(), detail }
}
