//! `tombolo restore --table` copies one table of a backup into a running cluster.
//!
//! ```text
//!  backup ─▶ verified copy ─▶ whole export ─▶ define the new table ─▶ load, as `put --from` does
//! ```
//!
//! The cluster changes only after the whole table has been read. A load can be repeated, which is all that
//! `--resume` does.

use tombolo_bodies::tables::TableBody;
use tombolo_replication::TableName;

use super::choice::ChosenBackup;
use super::source;
use super::table_export::{self, ItemForm};
use crate::cli::{PacingArgs, Put, Restore};
use crate::commands::load::whole::target;
use crate::commands::{CommandContext, export, load};
use crate::failure::CliError;

/// The table that receives the items.
pub(super) struct TargetTable<'a> {
    name: &'a str,
    existing: Option<TableBody>,
    pacing: PacingArgs,
}

impl<'a> TargetTable<'a> {
    /// Checks the name, before any long work.
    pub(super) fn check(
        cx: &CommandContext<'_>,
        name: &'a str,
        arguments: &Restore,
    ) -> Result<Self, CliError> {
        TableName::new(name).map_err(|error| CliError::Usage { detail: error.to_string() })?;
        let existing = target::find(cx, name)?;
        if existing.is_some() && !arguments.resume {
            return Err(CliError::TableExists { name: name.to_owned() });
        }
        Ok(Self { name, existing, pacing: arguments.pacing })
    }

    /// Fills this table from `table` of `backup`.
    pub(super) fn restore(
        &self,
        cx: &mut CommandContext<'_>,
        backup: &ChosenBackup,
        table: &str,
    ) -> Result<(), CliError> {
        let scratch = source::scratch()?;
        let file = scratch.path().join("items.ndjson");
        let form =
            if target::takes_imports(cx, self.name)? { ItemForm::Whole } else { ItemForm::Values };
        let (header, omissions) = table_export::write(backup, table, &file, form)?;
        match &self.existing {
            Some(existing) => target::check(existing, &header)?,
            None => target::define(cx, self.name, &header)?,
        }
        let summary_fields = backup.replay_fields.clone();
        let mut put = Put { table: self.name.to_owned(), summary_fields, ..Put::default() };
        put.loading.pacing = self.pacing;
        let complete = export::report_omissions("not restored", &omissions);
        let Err(failure) = load::run(cx, &put, &file) else { return complete };
        let advice = if matches!(failure, CliError::LeftOut) {
            "To get the skipped values, restore the table under another name too.".to_owned()
        } else {
            format!(
                "Table {} is incomplete. Repeat the command with --resume, or drop the table. Line numbers refer to {}; delete that file afterwards.",
                self.name,
                scratch.keep().join("items.ndjson").display()
            )
        };
        Err(CliError::Advised { failure: Box::new(failure), advice })
    }
}
