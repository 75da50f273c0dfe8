//! `tombolo recover-fork` recovers a region whose peers know another history of it.

use serde_json::{Value, json};
use tombolo_region::{LeftOver, recover_fork};
use tombolo_settings::Settings;

use super::CommandContext;
use crate::cli::{OutputFormat, RecoverFork};
use crate::failure::CliError;
use crate::output::{Grid, plain};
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
    let recovered = runtime.block_on(recover_fork(&settings, &arguments.without));
    let directory = settings.region.data_dir;
    let recovered =
        recovered.map_err(|error| CliError::Recover { directory, source: Box::new(error) })?;
    let old_directory = recovered.old_directory.display().to_string();
    if cx.printer.format == OutputFormat::Json {
        let left_over: Vec<_> = recovered.left_over.iter().map(as_json).collect();
        let line = json!({
            "replica": recovered.from.to_string(),
            "common_sequence": recovered.common,
            "heir": recovered.successor.to_string(),
            "reauthored_changes": recovered.reauthored,
            "carried_changes": recovered.carried,
            "left_over": left_over,
            "set_aside": old_directory,
        });
        return Ok(cx.printer.line(&line.to_string())?);
    }
    let mut grid =
        Grid::new(["OLD REPLICA", "FORKED AFTER", "NEW REPLICA", "CHANGES", "OLD DIRECTORY"]);
    grid.row([
        recovered.from.to_string(),
        recovered.common.to_string(),
        recovered.successor.to_string(),
        recovered.reauthored.to_string(),
        plain(&old_directory),
    ]);
    cx.printer.grid(&mut grid)?;
    for left_over in &recovered.left_over {
        cx.printer.line(&format!("not recovered: {}", plain(&describe(left_over))))?;
    }
    Ok(())
}

fn describe(left_over: &LeftOver) -> String {
    match left_over {
        LeftOver::Table { dot } => format!("change {dot} to a table definition"),
        LeftOver::Members { dot } => format!("change {dot} to the member list"),
        LeftOver::OfTable { dot, item } => {
            format!(
                "change {dot} to key {:?}, whose table the peers do not have",
                item.key.as_str()
            )
        }
        LeftOver::Total { dot, item, total } => format!(
            "change {dot} to counter {:?} (totals +{} and -{}), because the log no longer has the \
             totals before it",
            item.key.as_str(),
            total.up,
            total.down
        ),
    }
}

fn as_json(left_over: &LeftOver) -> Value {
    match left_over {
        LeftOver::Table { dot } => json!({"kind": "table", "change": dot.to_string()}),
        LeftOver::Members { dot } => json!({"kind": "members", "change": dot.to_string()}),
        LeftOver::OfTable { dot, item } => json!({
            "kind": "item_of_table",
            "change": dot.to_string(),
            "table": item.table.to_string(),
            "key": item.key.as_str(),
        }),
        LeftOver::Total { dot, item, total } => json!({
            "kind": "counter_total",
            "change": dot.to_string(),
            "table": item.table.to_string(),
            "key": item.key.as_str(),
            "up": total.up.to_string(),
            "down": total.down.to_string(),
        }),
    }
}
