//! `tombolo recover-fork` recovers a region whose writes the members refuse, and lists each of those writes.

use serde_json::{Value, json};
use tombolo_causality::Dot;
use tombolo_region::{ForkRecovery, recover_fork};
use tombolo_replication::fork::{LeftOver, LeftOverCause};
use tombolo_replication::{Catalog, ItemKey};
use tombolo_settings::Settings;

use super::CommandContext;
use crate::cli::{OutputFormat, RecoverFork};
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note};
use crate::stored_spaces::copy_settings;

pub(super) fn recover(
    cx: &mut CommandContext<'_>,
    arguments: &RecoverFork,
) -> Result<(), CliError> {
    let settings = Settings::load(&arguments.config, std::env::vars_os());
    let settings = copy_settings(settings.map_err(CliError::Settings)?, cx.options.space())?;
    if settings.storage.url.is_some() {
        let detail = "recover-fork works only on a data directory, but storage.url is set";
        return Err(CliError::Usage { detail: detail.to_owned() });
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(CliError::Runtime)?;
    let recovery = runtime.block_on(recover_fork(&settings, &arguments.without));
    let directory = settings.region.data_dir;
    let recovery =
        recovery.map_err(|error| CliError::Recover { directory, source: Box::new(error) })?;
    if cx.printer.format == OutputFormat::Json {
        cx.printer.line(&as_json(&recovery).to_string())?;
    } else {
        print_table(cx, &recovery)?;
    }
    cx.printer.flush()?;
    if !recovery.rewritten.recovered.is_empty() {
        print_note(
            "a recovered write can bring back an item that the members have deleted; start the region, \
             run `tombolo doctor`, and check the recovered items",
        );
    }
    for item in &recovery.rewritten.without_attachments {
        print_note(&format!(
            "{} is recovered without the bytes of an attachment; upload it again if it cannot be read",
            describe_item(&recovery.catalog, item)
        ));
    }
    if recovery.rewritten.left_over.is_empty() {
        return Ok(());
    }
    let advice = format!(
        "Start the region. `tombolo export-unshipped --data-dir {}` shows the values of the writes that \
         were not recovered (see docs/operating/disks.md#recover-a-forked-history).",
        recovery.old_directory.display()
    );
    Err(CliError::Advised { failure: Box::new(CliError::LeftOut), advice })
}

fn print_table(cx: &mut CommandContext<'_>, recovery: &ForkRecovery) -> Result<(), CliError> {
    let ForkRecovery { rewritten, catalog, old_directory } = recovery;
    let mut grid =
        Grid::new(["OLD REPLICA", "FORKED AFTER", "NEW REPLICA", "CHANGES", "OLD DIRECTORY"]);
    grid.row([
        rewritten.from.to_string(),
        rewritten.common.to_string(),
        rewritten.successor.to_string(),
        rewritten.reauthored.to_string(),
        plain(&old_directory.display().to_string()),
    ]);
    cx.printer.grid(&mut grid)?;
    for (dot, item) in &rewritten.recovered {
        cx.printer.line(&format!("recovered: {}", describe(catalog, *dot, Some(item))))?;
    }
    for LeftOver { dot, item, cause } in &rewritten.left_over {
        let write = describe(catalog, *dot, item.as_ref());
        let (_, reason) = kind_and_reason(*cause);
        cx.printer.line(&format!("not recovered: {write}, because {reason}"))?;
    }
    Ok(())
}

fn describe(catalog: &Catalog, dot: Dot, item: Option<&ItemKey>) -> String {
    let Some(item) = item else { return format!("change {dot}") };
    format!("change {dot} to {}", describe_item(catalog, item))
}

fn describe_item(catalog: &Catalog, item: &ItemKey) -> String {
    let table = table_name(catalog, item);
    plain(&format!("key {:?} of table {table}", item.key.as_str()))
}

/// Returns the name of an item's table, or its id if it was dropped.
fn table_name(catalog: &Catalog, item: &ItemKey) -> String {
    catalog.by_id(&item.table).map_or_else(|| item.table.to_string(), |it| it.name.to_string())
}

/// Returns the name of a cause in JSON, and its text for people.
fn kind_and_reason(cause: LeftOverCause) -> (&'static str, &'static str) {
    match cause {
        LeftOverCause::Table => ("table", "it changes a table or a function"),
        LeftOverCause::Members => ("members", "it changes the members or the spaces"),
        LeftOverCause::OfTable => ("item_of_table", "the peers do not have that table"),
        LeftOverCause::Total(_) => {
            ("counter_total", "the log no longer has the counter's total before the fork")
        }
        LeftOverCause::Tentative => ("tentative", "a failover may have voided it"),
        LeftOverCause::SameChange => ("same_change", "another write of that change is left out"),
        LeftOverCause::EarlierWrite => {
            ("earlier_write", "an earlier write to that item is left out")
        }
        LeftOverCause::OtherRegion => {
            ("other_region", "only the region that wrote it can recover it")
        }
        LeftOverCause::Unfinished => ("unfinished", "an earlier recovery has not applied it"),
    }
}

fn as_json(ForkRecovery { rewritten, catalog, old_directory }: &ForkRecovery) -> Value {
    let write = |dot: Dot, item: Option<&ItemKey>| {
        let mut write = json!({"change": dot.to_string()});
        if let Some(item) = item {
            write["table"] = item.table.to_string().into();
            write["table_name"] = table_name(catalog, item).into();
            write["key"] = item.key.as_str().into();
        }
        write
    };
    let left_over = rewritten.left_over.iter().map(|LeftOver { dot, item, cause }| {
        let mut write = write(*dot, item.as_ref());
        write["kind"] = kind_and_reason(*cause).0.into();
        if let LeftOverCause::Total(total) = cause {
            write["up"] = total.up.to_string().into();
            write["down"] = total.down.to_string().into();
        }
        write
    });
    let recovered = rewritten.recovered.iter().map(|(dot, item)| write(*dot, Some(item)));
    let without_attachments = rewritten.without_attachments.iter().map(|item| {
        let table_name = table_name(catalog, item);
        json!({"table": item.table.to_string(), "table_name": table_name, "key": item.key.as_str()})
    });
    json!({
        "replica": rewritten.from.to_string(),
        "common_sequence": rewritten.common,
        "heir": rewritten.successor.to_string(),
        "reauthored_changes": rewritten.reauthored,
        "carried_changes": rewritten.carried,
        "recovered": recovered.collect::<Value>(),
        "left_over": left_over.collect::<Value>(),
        "without_attachments": without_attachments.collect::<Value>(),
        "set_aside": old_directory.display().to_string(),
    })
}
