//! A role may have rights only in a schema that an administrator has made for it.
//!
//! Even `CREATE SCHEMA IF NOT EXISTS` needs a right on the whole database. So a creation sends only the statements that
//! are needed, and a refusal quotes the one that an administrator must run.

use tombolo_storage::database::{Area, DatabaseError};

use super::{SqlSchema, VERSION, table};
use crate::connection::{SqlConnection, column};
use crate::dialect::Dialect;

impl SqlSchema {
    /// Creates the tables with their first rows, and the schema if that is absent too.
    pub(crate) fn create(&self, connection: &SqlConnection) -> Result<(), DatabaseError> {
        // Another node may be creating the same tables.
        let mut statements = vec!["SET LOCAL lock_timeout = '4s'".to_owned()];
        statements.extend(self.schema_definition(connection)?);
        statements.extend(self.table_definitions());
        statements.push(self.first_rows());
        let created = connection.run(&statements.join("; "));
        // The creation also fails if another node was faster.
        if created.is_err() && !connection.has_timed_out() && self.has_version(connection)? {
            return Ok(());
        }
        created
    }

    /// Fails as [`Self::create`] would, if the role lacks a right.
    pub(crate) fn check_rights(&self, connection: &SqlConnection) -> Result<(), DatabaseError> {
        self.schema_definition(connection).map(drop)
    }

    /// PostgreSQL creates all or nothing. The others may have to continue an earlier attempt.
    pub(super) fn is_postgres(&self) -> bool {
        self.0.dialect.get().is_some_and(|dialect| dialect.has_postgres_storage())
    }

    /// Returns the statement that creates the schema, if one is needed. Fails if the role lacks a right.
    fn schema_definition(
        &self,
        connection: &SqlConnection,
    ) -> Result<Option<String>, DatabaseError> {
        let row = connection.query_row(
            "SELECT quote_ident(current_user), has_database_privilege(current_database(), 'CREATE')",
        )?;
        let role: &str = column(&row, 0)?;
        let may_create_schemas: bool = column(&row, 1)?;
        let refusal = |problem: &str, statement: String| {
            DatabaseError::Refused(format!(
                "role {role} {problem}; an administrator must run this in the database: {statement}"
            ))
        };
        let find = "SELECT has_schema_privilege(oid, 'USAGE') AND has_schema_privilege(oid, 'CREATE') \
            FROM pg_catalog.pg_namespace WHERE nspname = $1";
        match connection.query(find, &[&self.0.name])?.first() {
            Some(row) if column(row, 0)? => Ok(None),
            Some(_) => Err(refusal(
                "may not create tables in the region's schema",
                format!("GRANT USAGE, CREATE ON SCHEMA {self} TO {role}"),
            )),
            None if may_create_schemas => Ok(Some(format!("CREATE SCHEMA IF NOT EXISTS {self}"))),
            None if !self.is_scratch() => Err(refusal(
                "may not create the region's schema",
                format!("CREATE SCHEMA {self} AUTHORIZATION {role}"),
            )),
            None if self.borrow_schema(connection)? => Ok(None),
            None => Err(refusal(
                "may create tables in no schema",
                format!("CREATE SCHEMA tombolo_check AUTHORIZATION {role}"),
            )),
        }
    }

    fn table_definitions(&self) -> Vec<String> {
        let create = if self.is_postgres() { "CREATE TABLE" } else { "CREATE TABLE IF NOT EXISTS" };
        // YugabyteDB would shard by hash, which cannot scan a range.
        let order = if self.0.dialect.get() == Some(&Dialect::Yugabyte) { " ASC" } else { "" };
        let mut statements = vec![format!(
            "{create} {self}.version (version bigint PRIMARY KEY); \
             {create} {self}.spaces (space text PRIMARY KEY, holder bigint NOT NULL, revision bigint NOT NULL); \
             {create} {self}.locks (space text PRIMARY KEY)"
        )];
        for table in Area::ALL.map(table) {
            statements.push(format!(
                "{create} {self}.{table} (key bytea NOT NULL, value bytea NOT NULL, PRIMARY KEY (key{order}))"
            ));
        }
        if self.is_postgres() {
            // Compression and vacuum's truncation would delay appends. Free space lets an update skip the index.
            statements.push(format!(
                "ALTER TABLE {self}.journal ALTER value SET STORAGE EXTERNAL, \
                 SET (vacuum_truncate = off, toast.vacuum_truncate = off, toast_tuple_target = 8160); \
                 ALTER TABLE {self}.state SET (fillfactor = 80)"
            ));
        }
        statements
    }

    /// Returns the statements that make empty tables usable.
    pub(crate) fn first_rows(&self) -> String {
        let areas = Area::ALL.map(table).map(|table| {
            format!(
                "INSERT INTO {self}.spaces VALUES ('{table}', 0, 0) ON CONFLICT DO NOTHING; \
                 INSERT INTO {self}.locks VALUES ('{table}') ON CONFLICT DO NOTHING"
            )
        });
        let areas = areas.join("; ");
        format!("{areas}; INSERT INTO {self}.version VALUES ({VERSION}) ON CONFLICT DO NOTHING")
    }
}
