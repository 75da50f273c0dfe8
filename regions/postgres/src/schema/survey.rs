//! A restore brings a schema back in many transactions and in any order, so no single row shows its end.
//!
//! For example, `pg_restore --jobs` may fill `version` long before `state`. But it fills each table at once, and a
//! region leaves no area empty that has had a commit. So `spaces` tells which tables must have rows.
//!
//! Each statement here reads one table, so a survey cannot deadlock with a restore.

use std::collections::BTreeMap;

use tombolo_storage::database::DatabaseError;

use super::{SqlSchema, TABLES};
use crate::connection::{SqlConnection, column};

/// How much of a region's schema exists.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Survey {
    /// The schema is absent, or its tables have yet to be created.
    NoTables,
    /// All tables have their primary keys, and none has a row.
    NoRows,
    /// The text names the first part that is missing.
    Partial(String),
    Complete,
}

impl SqlSchema {
    /// Examines the schema, and changes nothing. Refuses one of a newer release.
    pub(crate) fn survey(&self, connection: &SqlConnection) -> Result<Survey, DatabaseError> {
        let has_version = self.has_version(connection)?;
        let primary_keys = self.primary_keys(connection)?;
        let mut empty = Vec::new();
        let mut has_data = false;
        // A region may be at work, so its revisions are read before its rows.
        let revisions = if primary_keys.contains_key("spaces") {
            self.revisions(connection)?
        } else {
            BTreeMap::new()
        };
        for table in TABLES.into_iter().filter(|table| primary_keys.contains_key(table)) {
            let first = connection.query(&format!("SELECT 1 FROM {self}.{table} LIMIT 1"), &[])?;
            if first.is_empty() {
                empty.push(table);
            } else {
                has_data |= !matches!(table, "spaces" | "locks");
            }
        }
        let is_interrupted_creation = !self.is_postgres() && !has_version && !has_data;
        if primary_keys.is_empty() || is_interrupted_creation {
            return Ok(Survey::NoTables);
        }
        for table in TABLES {
            match primary_keys.get(table) {
                None => return Ok(Survey::Partial(format!("the table {table}"))),
                Some(false) => return Ok(Survey::Partial(format!("the primary key of {table}"))),
                Some(true) => {}
            }
        }
        if empty == TABLES {
            return Ok(Survey::NoRows);
        }
        let needs_rows = |table: &&str| {
            // A transfer of the lease writes no row. But a holder renews it before it creates the journal.
            let area = if *table == "nodes" { "journal" } else { table };
            revisions.get(area) != Some(&0)
        };
        let unfilled = empty.into_iter().find(needs_rows);
        Ok(unfilled
            .map_or(Survey::Complete, |table| Survey::Partial(format!("the rows of {table}"))))
    }

    /// Returns those of our tables that exist, and whether each has its primary key.
    fn primary_keys(
        &self,
        connection: &SqlConnection,
    ) -> Result<BTreeMap<&'static str, bool>, DatabaseError> {
        let find = "SELECT relname::text, \
            EXISTS (SELECT 1 FROM pg_catalog.pg_index WHERE indrelid = class.oid AND indisprimary) \
            FROM pg_catalog.pg_class AS class JOIN pg_catalog.pg_namespace AS namespace ON namespace.oid = relnamespace \
            WHERE nspname = $1 AND relname = ANY($2::name[])";
        let mut tables = BTreeMap::new();
        for row in connection.query(find, &[&self.0.name, &TABLES.as_slice()])? {
            let name: &str = column(&row, 0)?;
            if let Some(table) = TABLES.into_iter().find(|table| *table == name) {
                tables.insert(table, column(&row, 1)?);
            }
        }
        Ok(tables)
    }

    fn revisions(
        &self,
        connection: &SqlConnection,
    ) -> Result<BTreeMap<String, i64>, DatabaseError> {
        let rows = connection.query(&format!("SELECT space, revision FROM {self}.spaces"), &[])?;
        rows.iter().map(|row| Ok((column(row, 0)?, column(row, 1)?))).collect()
    }
}
