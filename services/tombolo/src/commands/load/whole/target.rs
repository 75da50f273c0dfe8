//! A whole export and a backup both bring their table's definition, which may not fit the cluster that loads them.
//!
//! For example, it may name a home that this cluster lacks. So a user can define the table first, and it then stays as it is.

use serde_json::{Value, json};
use tombolo_bodies::resolvers::ResolverBody;
use tombolo_bodies::tables::TableBody;
use tombolo_files::whole::ExportHeader;

use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::commands::{CommandContext, export, resolvers, tables};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// Returns the table, if it exists.
pub(in crate::commands) fn find(
    cx: &CommandContext<'_>,
    name: &str,
) -> Result<Option<TableBody>, CliError> {
    match tables::fetch(cx, name) {
        Err(CliError::Refused(ProblemReply { status: 404, .. })) => Ok(None),
        found => found.map(Some),
    }
}

/// Refuses a table that would read the items differently.
pub(in crate::commands) fn check(table: &TableBody, header: &ExportHeader) -> Result<(), CliError> {
    let word = |name| plain(header.definition[name].as_str().unwrap_or_default());
    let [data_type, resolver] = ["type", "resolver"].map(word);
    if table.r#type == data_type && table.resolver == resolver {
        return Ok(());
    }
    let detail = format!(
        "the items need a table of type {data_type} with the resolver {resolver}, and {} has {} with {}",
        table.name, table.r#type, table.resolver
    );
    Err(CliError::Usage { detail })
}

/// Names the exported settings that the table lacks. A strategy belongs to its cluster.
pub(super) fn note_differences(table: &TableBody, header: &ExportHeader) {
    let existing = json!(table);
    let exported = header.definition.as_object().into_iter().flatten();
    let differing =
        exported.filter(|(name, value)| *name != "strategy" && existing[name] != **value);
    let names: Vec<_> = differing.map(|(name, _)| plain(name)).collect();
    if !names.is_empty() {
        let names = names.join(", ");
        print_note(&format!("{} keeps its own definition, which differs in: {names}", table.name));
    }
}

/// Fails unless the cluster would take an import into this table.
pub(super) fn rehearse(
    cx: &CommandContext<'_>,
    name: &str,
    definition: &Value,
) -> Result<(), CliError> {
    import_nothing(cx, name, definition).map_err(|failure| match failure {
        CliError::Refused(ProblemReply { status: 400 | 422, .. }) => misfit(failure, definition),
        failure => export::advise_upgrade(failure),
    })
}

/// Returns false if a member runs a release without imports.
pub(in crate::commands) fn takes_imports(
    cx: &CommandContext<'_>,
    name: &str,
) -> Result<bool, CliError> {
    match import_nothing(cx, name, &json!({"type": "register"})) {
        Err(CliError::Refused(problem)) if problem.is_of_older_release() => Ok(false),
        checked => checked.map(|()| true),
    }
}

fn import_nothing(cx: &CommandContext<'_>, name: &str, definition: &Value) -> Result<(), CliError> {
    let call = RestCall::new("POST", &cx.options.url, RestTarget::table(name).segment("import"));
    let body = json!({"lines": [], "dry_run": definition});
    cx.client.send(call.read_only().json(body.to_string())).map(drop)
}

/// Defines a new table, after installing its function.
pub(in crate::commands) fn define(
    cx: &CommandContext<'_>,
    name: &str,
    header: &ExportHeader,
) -> Result<(), CliError> {
    let ExportHeader { definition, function_source, .. } = header;
    if let (Some(function), Some(source)) = (definition["function"].as_str(), function_source) {
        install(cx, function, source)?;
    }
    let call = RestCall::new("PUT", &cx.options.url, RestTarget::table(name));
    let call = call.headers(vec![("if-none-match", "*".to_owned())]);
    match cx.client.send(call.json(definition.to_string())) {
        Ok(_) => Ok(()),
        // A region that is away learns of the table when it returns.
        Err(CliError::Refused(problem)) if problem.is_applied_locally() => {
            print_note(&problem.to_string());
            Ok(())
        }
        Err(CliError::Refused(ProblemReply { status: 412, .. })) => {
            Err(CliError::TableExists { name: name.to_owned() })
        }
        Err(failure) => Err(misfit(failure, definition)),
    }
}

fn misfit(failure: CliError, definition: &Value) -> CliError {
    let advice = format!(
        "No item was written. If the definition does not fit the cluster, define the table yourself and repeat the command, a restore with --resume. It was: {definition}"
    );
    CliError::Advised { failure: Box::new(failure), advice }
}

/// Installs the function of a custom resolver, unless the cluster has one of that name.
fn install(cx: &CommandContext<'_>, name: &str, source: &str) -> Result<(), CliError> {
    match resolvers::send(cx, "GET", name) {
        Err(CliError::Refused(problem)) if problem.code() == Some("no_such_resolver") => {
            resolvers::put(cx, name, source.as_bytes())?;
            print_note(&format!("installed the table's function {name}"));
        }
        reply => {
            if reply?.read::<ResolverBody>()?.source.as_deref() != Some(source) {
                print_note(&format!(
                    "the cluster has another source for the function {name}; the table uses the cluster's"
                ));
            }
        }
    }
    Ok(())
}
