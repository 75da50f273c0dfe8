//! `tombolo audit` lists the audit log.

use tombolo_bodies::audit::AuditEntryBody;
use tombolo_server::logging::print_note;

use super::CommandContext;
use super::pages::Paginator;
use crate::cli::{AuditArgs, OutputFormat};
use crate::client::RestTarget;
use crate::failure::CliError;
use crate::output::{Grid, plain};

/// The number of entries per request.
const PAGE_ITEMS: u64 = 1_000;

/// Prints entries as they arrive; with `-o json`, one per line.
pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &AuditArgs) -> Result<(), CliError> {
    let all = RestTarget::at("/v1/audit");
    let all = arguments.region.iter().fold(all, |all, region| all.with("region", region.as_str()));
    let mut grid = Grid::new(["AT", "REGION", "WHO", "OUTCOME", "ACTION", "TARGET"]);
    let mut pages = Paginator::new(all, PAGE_ITEMS, Some(arguments.limit));
    while let Some(page) = pages.next_page(&cx.client, &cx.options.admin())? {
        for entry in page {
            if cx.printer.format == OutputFormat::Json {
                cx.printer.line(entry.get())?;
                continue;
            }
            let invalid = |error: serde_json::Error| CliError::BadResponse {
                url: "/v1/audit".to_owned(),
                detail: error.to_string(),
            };
            let AuditEntryBody { at, region, who, action, target, outcome, .. } =
                serde_json::from_str(entry.get()).map_err(invalid)?;
            grid.row([at, region, who, outcome, action, target].map(|cell| plain(&cell)));
        }
        if cx.printer.format == OutputFormat::Table {
            cx.printer.grid(&mut grid)?;
        }
    }
    cx.printer.flush()?;
    for region in &pages.unreachable {
        print_note(&format!(
            "warning: {} is unreachable, so its entries are missing",
            plain(region)
        ));
    }
    if pages.unreachable.is_empty() { Ok(()) } else { Err(CliError::Reported { code: 5 }) }
}
