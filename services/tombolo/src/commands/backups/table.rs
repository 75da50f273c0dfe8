//! `tombolo restore --table` copies one table of a backup into a running cluster.
//!
//! ```text
//!  backup ─▶ verified copy ─▶ export ─▶ define the new table ─▶ load, as `put --from` does
//! ```
//!
//! The cluster changes only after the whole table has been read. A load can be repeated, which is all that
//! `--resume` does.

use std::path::Path;

use tombolo_bodies::resolvers::ResolverBody;
use tombolo_bodies::tables::TableBody;
use tombolo_replication::{Function, TableName, TableShape};

use super::{source, table_export};
use crate::cli::{Put, Restore};
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::commands::tables;
use crate::commands::{CommandContext, export, load, resolvers};
use crate::failure::CliError;
use crate::output::print_note;

/// The table that receives the items.
pub(super) struct TargetTable<'a> {
    name: &'a str,
    existing: Option<TableBody>,
}

impl<'a> TargetTable<'a> {
    /// Checks the name, before any long work.
    pub(super) fn check(
        cx: &CommandContext<'_>,
        name: &'a str,
        arguments: &Restore,
    ) -> Result<Self, CliError> {
        TableName::new(name).map_err(|error| CliError::Usage { detail: error.to_string() })?;
        match tables::fetch(cx, name) {
            Ok(table) if arguments.resume => Ok(Self { name, existing: Some(table) }),
            Ok(_) => Err(CliError::TableExists { name: name.to_owned() }),
            Err(CliError::Refused(ProblemReply { status: 404, .. })) => {
                Ok(Self { name, existing: None })
            }
            Err(failure) => Err(failure),
        }
    }

    /// Fills this table from `table` of the local `backup`.
    pub(super) fn restore(
        &self,
        cx: &mut CommandContext<'_>,
        backup: &Path,
        table: &str,
    ) -> Result<(), CliError> {
        let scratch = source::scratch()?;
        let file = scratch.path().join("items.ndjson");
        let (shape, function) = table_export::write(backup, table, &file)?;
        export::note_omissions(shape.data_type);
        if let Some(existing) = &self.existing {
            let (data_type, resolver) = (shape.data_type.name(), shape.resolver.name());
            if existing.r#type != data_type || existing.resolver != resolver {
                let detail = format!(
                    "--resume needs a table of type {data_type} with the resolver {resolver}"
                );
                return Err(CliError::Usage { detail });
            }
        } else {
            function.map_or(Ok(()), |function| install(cx, &function))?;
            self.define(cx, &shape)?;
        }
        let put = Put { table: self.name.to_owned(), ..Put::default() };
        load::run(cx, &put, &file).map_err(|failure| {
            let file = scratch.keep().join("items.ndjson");
            let advice = format!(
                "Table {} is incomplete. Repeat the command with --resume, or drop the table. Line numbers refer to {}; delete that file afterwards.",
                self.name,
                file.display()
            );
            CliError::Advised { failure: Box::new(failure), advice }
        })
    }

    fn define(&self, cx: &CommandContext<'_>, shape: &TableShape) -> Result<(), CliError> {
        let body = tombolo_api::bodies::write_definition(shape)
            .map_err(|error| CliError::Repository(error.into()))?;
        let call = RestCall::new("PUT", &cx.options.url, RestTarget::table(self.name));
        match cx
            .client
            .send(call.headers(vec![("if-none-match", "*".to_owned())]).json(body.clone()))
        {
            Ok(_) => Ok(()),
            // A region that is away learns of the table when it returns.
            Err(CliError::Refused(problem)) if problem.is_applied_locally() => {
                print_note(&problem.to_string());
                Ok(())
            }
            Err(CliError::Refused(ProblemReply { status: 412, .. })) => {
                Err(CliError::TableExists { name: self.name.to_owned() })
            }
            Err(failure) => Err(CliError::Advised {
                failure: Box::new(failure),
                advice: format!(
                    "No item was written. If the definition no longer fits the cluster, define the table yourself and pass --resume. It was: {body}"
                ),
            }),
        }
    }
}

/// Installs the function of a custom resolver, unless the cluster has one of that name.
fn install(cx: &CommandContext<'_>, function: &Function) -> Result<(), CliError> {
    let name = function.name.as_str();
    match resolvers::send(cx, "GET", name) {
        Err(CliError::Refused(problem)) if problem.code() == Some("no_such_resolver") => {
            resolvers::put(cx, name, function.source.as_bytes())?;
            print_note(&format!("installed the function {name} from the backup"));
        }
        reply => {
            if reply?.read::<ResolverBody>()?.source.as_deref() != Some(&function.source) {
                print_note(&format!(
                    "the function {name} has changed since the backup; the table uses the cluster's"
                ));
            }
        }
    }
    Ok(())
}
