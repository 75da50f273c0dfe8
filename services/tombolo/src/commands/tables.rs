//! `tombolo tables` lists, shows, defines, alters, applies and drops tables.

mod apply;
mod file;
mod schema;
mod strategy;

use serde_json::value::RawValue;
use serde_json::{Map, Value, json};
use tombolo_bodies::tables::{TableBody, TablesBody};

use super::{CommandContext, question};
use crate::cli::{Alter, Define, OutputFormat, TablesArgs, TablesSubcommand, TimeToLive};
use crate::client::{RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note};

pub(super) fn fetch(cx: &CommandContext<'_>, table: &str) -> Result<TableBody, CliError> {
    send(cx, "GET", RestTarget::table(table))?.read()
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &TablesArgs) -> Result<(), CliError> {
    let indexes = |name| RestTarget::table(name).segment("indexes");
    match arguments.action.as_ref().unwrap_or(&TablesSubcommand::List) {
        TablesSubcommand::List => {
            let reply = send(cx, "GET", RestTarget::at("/v1/tables"))?;
            match cx.printer.format {
                OutputFormat::Json => Ok(cx.printer.line(&reply.body)?),
                OutputFormat::Table => print_rows(cx, &reply.read::<TablesBody>()?.tables),
            }
        }
        TablesSubcommand::Show { name } => {
            let reply = send(cx, "GET", RestTarget::table(name))?;
            if cx.printer.format == OutputFormat::Json
                || reply.read::<TableBody>()?.indexes.is_empty()
            {
                return show(cx, &reply, None);
            }
            let progress = send(cx, "GET", indexes(name))?;
            show(cx, &reply, Some(&progress))
        }
        TablesSubcommand::Indexes { name } => {
            let reply = send(cx, "GET", indexes(name))?;
            match cx.printer.format {
                OutputFormat::Json => Ok(cx.printer.line(&reply.body)?),
                OutputFormat::Table => schema::print_progress(&mut cx.printer, &reply),
            }
        }
        TablesSubcommand::Define(define) => {
            let call = RestCall::new("PUT", &cx.options.url, RestTarget::table(&define.name));
            let reply = cx.client.send(call.json(definition(define)?.to_string()))?;
            show(cx, &reply, None)
        }
        TablesSubcommand::Alter(alter) => {
            let call = RestCall::new("PATCH", &cx.options.url, RestTarget::table(&alter.name));
            let reply = cx.client.send(call.json(alteration(alter)?.to_string()))?;
            for warning in &reply.warnings {
                print_note(&format!("warning: {}", plain(warning)));
            }
            show(cx, &reply, None)
        }
        TablesSubcommand::Apply(arguments) => apply::run(cx, arguments),
        TablesSubcommand::Drop { name, yes } => {
            if !yes {
                confirm_drop(cx, name)?;
            }
            send(cx, "DELETE", RestTarget::table(name))?;
            let line = match cx.printer.format {
                OutputFormat::Json => json!({"name": name, "dropped": true}).to_string(),
                OutputFormat::Table => format!("{} dropped", plain(name)),
            };
            Ok(cx.printer.line(&line)?)
        }
    }
}

fn send(
    cx: &CommandContext<'_>,
    method: &'static str,
    resource: RestTarget,
) -> Result<RestReply, CliError> {
    cx.client.send(RestCall::new(method, &cx.options.url, resource))
}

/// The body that defines a table.
fn definition(define: &Define) -> Result<Value, CliError> {
    let mut body = schema::from_options(&define.schema, &[])?;
    // A new table has no default to remove.
    body.retain(|_, value| !value.is_null());
    let mut add = |name: &str, value: Value| body.insert(name.to_owned(), value);
    add("type", define.r#type.clone().into());
    if let Some(strategy) = strategy::from_options(&define.strategy)? {
        add("strategy", strategy.into());
    }
    if let Some(regions) = &define.regions {
        add("regions", regions.clone().into());
    }
    if let Some(consistency) = &define.consistency {
        add("consistency", consistency.clone().into());
    }
    if let Some(fields) = &define.fields {
        add("fields", object("fields", fields)?.into());
    }
    Ok(body.into())
}

/// The body that alters a table. It has only the named options, so it cannot undo a failover.
fn alteration(alter: &Alter) -> Result<Value, CliError> {
    let mut body = schema::from_options(&alter.schema, &alter.dropped_indexes)?;
    if let Some(changed) = strategy::from_options(&alter.strategy)? {
        body.insert("strategy".to_owned(), changed.into());
    }
    if let Some(consistency) = &alter.consistency {
        body.insert("consistency".to_owned(), consistency.clone().into());
    }
    if let Some(fields) = &alter.fields {
        body.insert("fields".to_owned(), object("fields", fields)?.into());
    }
    if body.is_empty() {
        let detail = "nothing to alter; pass --consistency, --function, --ttl, --index, --drop-index, \
            --fields, --conflict-retention, --keep-history, --bytes-max, --eviction, --strategy or a strategy option";
        return Err(CliError::Usage { detail: detail.to_owned() });
    }
    Ok(body.into())
}

/// The JSON object in the option `name`.
fn object(name: &str, text: &str) -> Result<Map<String, Value>, CliError> {
    serde_json::from_str(text).map_err(|error| CliError::Usage {
        detail: format!("--{name} is not a JSON object: {error}"),
    })
}

/// Prints the definition in `reply`, with the `progress` of its indexes if that is known.
fn show(
    cx: &mut CommandContext<'_>,
    reply: &RestReply,
    progress: Option<&RestReply>,
) -> Result<(), CliError> {
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let table: TableBody = reply.read()?;
    let fields = reply.parse(table.fields.0.as_deref().map_or("{}", RawValue::get))?;
    print_rows(cx, core::slice::from_ref(&table))?;
    schema::print(&mut cx.printer, &table, &fields, progress)
}

fn print_rows(cx: &mut CommandContext<'_>, tables: &[TableBody]) -> Result<(), CliError> {
    let names = [
        "TABLE",
        "TYPE",
        "RESOLVER",
        "FUNCTION",
        "STRATEGY",
        "CONSISTENCY",
        "TTL",
        "CONFLICT RETENTION",
        "HISTORY",
        "BYTES MAX",
        "EVICTION",
        "REGIONS",
        "DECLARED HOME",
    ];
    let mut grid = Grid::new(names)
        .optional("FUNCTION")
        .optional("TTL")
        .optional("CONFLICT RETENTION")
        .optional("HISTORY")
        .optional("BYTES MAX")
        .optional("EVICTION")
        .optional("DECLARED HOME");
    for table in tables {
        let TableBody { name, r#type, resolver, consistency, .. } = table;
        let function = table.function.clone().unwrap_or_default();
        let strategy = strategy::summary(&strategy::fields(&table.strategy));
        let regions = table.regions.join(",");
        let ttl = table.ttl_ms.map(|ms| TimeToLive::Millis(ms).to_string()).unwrap_or_default();
        let retention_ms = table.conflict_retention_s.map(|seconds| seconds.saturating_mul(1_000));
        let retention =
            retention_ms.map(|ms| TimeToLive::Millis(ms).to_string()).unwrap_or_default();
        let history = if table.keep_history { "kept" } else { "" }.to_owned();
        let bound = table.bytes_max.map(|bytes| bytes.to_string()).unwrap_or_default();
        let eviction = table.eviction.clone().unwrap_or_default();
        let declared_home = table.away_from().unwrap_or_default().to_owned();
        let cells = [
            name,
            r#type,
            resolver,
            &function,
            &strategy,
            consistency,
            &ttl,
            &retention,
            &history,
            &bound,
            &eviction,
            &regions,
            &declared_home,
        ];
        grid.row(cells.map(|cell| plain(cell)));
    }
    Ok(cx.printer.grid(&mut grid)?)
}

/// Fails if a person at a terminal does not confirm the drop of `table`.
///
/// A mistyped `tables drop` destroys a table in every region. So a person is asked first, and told its size.
fn confirm_drop(cx: &CommandContext<'_>, table: &str) -> Result<(), CliError> {
    if !question::has_person() {
        return Ok(());
    }
    fetch(cx, table)?;
    let items = question::count_items(cx, RestTarget::table(table).segment("items"));
    if question::ask(&format!("Drop the table {table:?} with {items}, in every region?"))? {
        Ok(())
    } else {
        Err(CliError::NotDropped { what: "table", name: table.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{SchemaArgs, StrategyArgs};

    fn define() -> Define {
        Define {
            name: "t".to_owned(),
            r#type: "register".to_owned(),
            strategy: StrategyArgs::default(),
            regions: None,
            consistency: None,
            fields: None,
            schema: SchemaArgs::default(),
        }
    }

    fn body(define: &Define) -> Option<String> {
        definition(define).ok().map(|body| body.to_string())
    }

    #[test]
    fn omitted_options_are_not_sent() {
        assert_eq!(body(&define()).as_deref(), Some(r#"{"type":"register"}"#));
    }

    #[test]
    fn a_strategy_is_a_mode_or_a_json_object() {
        let with = |strategy: &str| {
            let strategy =
                StrategyArgs { mode: Some(strategy.to_owned()), ..StrategyArgs::default() };
            body(&Define { strategy, ..define() })
        };
        let mode = r#"{"strategy":{"mode":"multi_leader"},"type":"register"}"#;
        assert_eq!(with("multi_leader").as_deref(), Some(mode));
        let quorum = r#"{"strategy":{"mode":"quorum","n":3},"type":"register"}"#;
        assert_eq!(with(r#"{"mode":"quorum","n":3}"#).as_deref(), Some(quorum));
        assert_eq!(with("{quorum"), None);
    }
}
