//! `tombolo resolvers` lists, shows, rehearses, installs and deletes the functions of custom resolvers.

mod rehearsal;

use std::collections::BTreeSet;
use std::io::Write as _;

use serde_json::json;
use tombolo_bodies::resolvers::{ResolverBody, ResolversBody};

use super::{CommandContext, reports, value};
use crate::cli::{Install, OutputFormat, ResolversArgs, ResolversSubcommand};
use crate::client::{RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain};

const PATH: &str = "/v1/resolvers";
const MEDIA: &str = "text/javascript";

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &ResolversArgs) -> Result<(), CliError> {
    match arguments.action.as_ref().unwrap_or(&ResolversSubcommand::List) {
        ResolversSubcommand::List => reports::print(cx, PATH, |ResolversBody { resolvers }| {
            let mut grid = Grid::new(["FUNCTION", "VERSION", "TABLES"]);
            for ResolverBody { name, version, tables, .. } in resolvers {
                grid.row([plain(&name), version.to_string(), plain(&tables.join(","))]);
            }
            grid
        }),
        ResolversSubcommand::Show { name } => show(cx, name),
        ResolversSubcommand::Rehearse { table, file } => {
            match rehearsal::print(cx, table, &value::read_file(file)?)? {
                0 => Ok(()),
                items => Err(CliError::FunctionFails { items }),
            }
        }
        ResolversSubcommand::Install(arguments) => install(cx, arguments),
        ResolversSubcommand::Delete { name } => {
            send(cx, "DELETE", name)?;
            let line = match cx.printer.format {
                OutputFormat::Json => json!({"name": name, "deleted": true}).to_string(),
                OutputFormat::Table => format!("{} deleted", plain(name)),
            };
            Ok(cx.printer.line(&line)?)
        }
    }
}

pub(super) fn put(
    cx: &CommandContext<'_>,
    name: &str,
    source: impl Into<Vec<u8>>,
) -> Result<RestReply, CliError> {
    let admin = cx.options.admin();
    let resource = RestTarget::at(PATH).segment(name);
    cx.client.send(RestCall::new("PUT", &admin, resource).body(MEDIA, source))
}

pub(super) fn send(
    cx: &CommandContext<'_>,
    method: &'static str,
    name: &str,
) -> Result<RestReply, CliError> {
    cx.client.send(RestCall::new(method, &cx.options.admin(), RestTarget::at(PATH).segment(name)))
}

/// Prints the source alone. A file or a pipe gets it byte for byte, and a terminal gets no control characters.
fn show(cx: &mut CommandContext<'_>, name: &str) -> Result<(), CliError> {
    let reply = send(cx, "GET", name)?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let source = reply.read::<ResolverBody>()?.source.unwrap_or_default();
    if !cx.printer.is_terminal() {
        return Ok(cx.printer.out().write_all(source.as_bytes())?);
    }
    Ok(source.lines().try_for_each(|line| cx.printer.line(&plain(&line.replace('\t', "    "))))?)
}

fn install(cx: &mut CommandContext<'_>, arguments: &Install) -> Result<(), CliError> {
    let Install { name, file, tables, dry_run, force } = arguments;
    let source = value::read_file(file)?;
    let users = match send(cx, "GET", name) {
        Err(CliError::Refused(problem)) if problem.code() == Some("no_such_resolver") => Vec::new(),
        reply => reply?.read::<ResolverBody>()?.tables,
    };
    // A closed pipe ends a command quietly, but here that would hide that nothing was installed.
    let not_installed = |failure, advice: &str| CliError::Advised {
        failure: Box::new(failure),
        advice: format!("Nothing was installed.{advice}"),
    };
    let mut items = 0;
    for table in users.iter().chain(tables).collect::<BTreeSet<_>>() {
        items += rehearsal::print(cx, table, &source).map_err(|it| not_installed(it, ""))?;
    }
    if items > 0 && !force {
        let advice = " Correct the function, or pass --force.";
        return Err(not_installed(CliError::FunctionFails { items }, advice));
    }
    if *dry_run {
        return Ok(());
    }
    let admin = cx.options.admin();
    let mut reply = put(cx, name, source)?;
    for table in tables {
        let body = json!({"resolver": "custom", "function": name}).to_string();
        let moved =
            cx.client.send(RestCall::new("PATCH", &admin, RestTarget::table(table)).json(body));
        moved.map_err(|failure| CliError::Advised {
            failure: Box::new(failure),
            advice: format!("The function is installed, but the move of {} failed.", plain(table)),
        })?;
    }
    if !tables.is_empty() {
        reply = send(cx, "GET", name)?;
    }
    let line = match (cx.printer.format, reply.read::<ResolverBody>()?) {
        (OutputFormat::Json, _) => reply.body,
        (OutputFormat::Table, ResolverBody { name, version, tables, .. }) => {
            let users = if tables.is_empty() { "no table".to_owned() } else { tables.join(", ") };
            plain(&format!("{name} installed, version {version}, used by {users}"))
        }
    };
    Ok(cx.printer.line(&line)?)
}
