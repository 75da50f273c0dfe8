//! `tombolo tables` lists, shows, defines, alters and drops tables.

mod strategy;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::CommandContext;
use crate::cli::{Alter, Define, Format, TablesArgs, TablesSubcommand};
use crate::client::{Resource, RestCall, RestReply};
use crate::failure::CliError;
use crate::output::{Grid, plain};

#[derive(Deserialize)]
struct List {
    tables: Vec<Definition>,
}

#[derive(Deserialize)]
struct Definition {
    name: String,
    r#type: String,
    resolver: String,
    strategy: strategy::StrategyFields,
    regions: Vec<String>,
    consistency: String,
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &TablesArgs) -> Result<(), CliError> {
    let all = || Resource::at("/v1/tables");
    match arguments.action.as_ref().unwrap_or(&TablesSubcommand::List) {
        TablesSubcommand::List => {
            let reply = send(cx, "GET", all())?;
            show(cx, &reply, |reply| Ok(reply.read::<List>()?.tables))
        }
        TablesSubcommand::Show { name } => {
            let reply = send(cx, "GET", all().segment(name))?;
            show(cx, &reply, |reply| Ok(vec![reply.read()?]))
        }
        TablesSubcommand::Define(define) => {
            let call = RestCall::new("PUT", &cx.options.url, all().segment(&define.name));
            let call = call.json(definition(define)?.to_string());
            let reply = cx.client.send(call)?;
            show(cx, &reply, |reply| Ok(vec![reply.read()?]))
        }
        TablesSubcommand::Alter(alter) => {
            let table = all().segment(&alter.name);
            let body = alteration(alter)?.to_string();
            let reply =
                cx.client.send(RestCall::new("PATCH", &cx.options.url, table).json(body))?;
            show(cx, &reply, |reply| Ok(vec![reply.read()?]))
        }
        TablesSubcommand::Drop { name } => {
            send(cx, "DELETE", all().segment(name))?;
            let line = match cx.printer.format {
                Format::Json => json!({"name": name, "dropped": true}).to_string(),
                Format::Table => format!("{} dropped", plain(name)),
            };
            Ok(cx.printer.line(&line)?)
        }
    }
}

fn send(
    cx: &CommandContext<'_>,
    method: &'static str,
    resource: Resource,
) -> Result<RestReply, CliError> {
    cx.client.send(RestCall::new(method, &cx.options.url, resource))
}

/// The body that defines a table.
fn definition(define: &Define) -> Result<Value, CliError> {
    let mut body = Map::new();
    let mut add = |name: &str, value: Value| body.insert(name.to_owned(), value);
    add("type", define.r#type.clone().into());
    if let Some(resolver) = &define.resolver {
        add("resolver", resolver.clone().into());
    }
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
    let mut body = Map::new();
    if let Some(changed) = strategy::from_options(&alter.strategy)? {
        body.insert("strategy".to_owned(), changed.into());
    }
    if let Some(consistency) = &alter.consistency {
        body.insert("consistency".to_owned(), consistency.clone().into());
    }
    if body.is_empty() {
        let detail = "nothing to alter; pass --consistency, --strategy or a strategy option";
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

fn show(
    cx: &mut CommandContext<'_>,
    reply: &RestReply,
    definitions: impl FnOnce(&RestReply) -> Result<Vec<Definition>, CliError>,
) -> Result<(), CliError> {
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = Grid::new(["TABLE", "TYPE", "RESOLVER", "STRATEGY", "CONSISTENCY", "REGIONS"]);
    for table in definitions(reply)? {
        let strategy = strategy::summary(&table.strategy);
        let cells = [table.name, table.r#type, table.resolver, strategy, table.consistency];
        let [name, data_type, resolver, strategy, consistency] = cells.map(|cell| plain(&cell));
        let regions = plain(&table.regions.join(","));
        grid.row([name, data_type, resolver, strategy, consistency, regions]);
    }
    Ok(cx.printer.grid(&mut grid)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::StrategyArgs;

    fn define() -> Define {
        Define {
            name: "t".to_owned(),
            r#type: "register".to_owned(),
            resolver: None,
            strategy: StrategyArgs::default(),
            regions: None,
            consistency: None,
            fields: None,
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
