//! Several regions may share a database, so each has a schema of its own, such as `tombolo_shop_eu-west`:
//!
//! ```text
//! nodes, journal, records, state (key, value)   one table for each space
//! spaces (space, holder, revision)              the fences; a transfer changes all four holders
//! locks (space)                                 a row lock orders the commits of a space
//! version (version)                             written last
//! ```

use std::fmt;

use tombolo_settings::Settings;
use tombolo_storage::database::{DatabaseError, Space};

use crate::connection::{SqlConnection, column};
use crate::dialect::Dialect;

const VERSION: i64 = 1;
/// The room for a cluster's id in a schema's name. The server truncates a name to 63 bytes.
const CLUSTER_BYTES: usize = 30;

/// Returns the name of a space's table, and of its rows in `spaces` and `locks`.
pub(crate) fn table(space: Space) -> &'static str {
    match space {
        Space::Nodes => "nodes",
        Space::Journal => "journal",
        Space::Records => "records",
        Space::State => "state",
    }
}

/// The name of a region's schema. It displays as a quoted identifier.
#[derive(Clone, Debug)]
pub(crate) struct SqlSchema(String);

impl SqlSchema {
    /// A cluster's id has no underscore, dot or quote, so no two regions get the same name.
    pub(crate) fn of(settings: &Settings) -> Self {
        let mut cluster = settings.cluster.id.to_string();
        if cluster.len() > CLUSTER_BYTES {
            let hash = blake3::hash(cluster.as_bytes()).to_hex();
            cluster = format!("{cluster:.13}.{hash:.16}");
        }
        Self(format!("tombolo_{cluster}_{}", settings.region.name))
    }

    /// Brings the schema to this release's version, and refuses a newer one.
    pub(crate) fn migrate(
        &self,
        connection: &SqlConnection,
        dialect: Dialect,
    ) -> Result<(), DatabaseError> {
        let mut version = self.version(connection)?;
        if version < VERSION {
            let created = connection.run(&self.definition(dialect));
            if connection.has_timed_out() {
                return created;
            }
            // The creation also fails if another node was faster.
            version = self.version(connection)?;
            if version < VERSION {
                created?;
            }
        }
        if version != VERSION {
            return Err(DatabaseError::Refused(format!(
                "schema {self} has version {version}, but this release reads version {VERSION}; upgrade Tombolo"
            )));
        }
        Ok(())
    }

    /// Returns 0 until the schema is complete.
    fn version(&self, connection: &SqlConnection) -> Result<i64, DatabaseError> {
        let find =
            "SELECT 1 FROM pg_catalog.pg_tables WHERE schemaname = $1 AND tablename = 'version'";
        if connection.query(find, &[&self.0])?.is_empty() {
            return Ok(0);
        }
        let sql = format!("SELECT coalesce(max(version), 0) FROM {self}.version");
        column(&connection.query_row(&sql)?, 0)
    }

    /// Returns the statements that create the schema.
    fn definition(&self, dialect: Dialect) -> String {
        let is_postgres = matches!(dialect, Dialect::Postgres | Dialect::Aurora);
        // PostgreSQL creates all or nothing. The others may have to continue an earlier attempt.
        let create = if is_postgres { "CREATE TABLE" } else { "CREATE TABLE IF NOT EXISTS" };
        // YugabyteDB would shard by hash, which cannot scan a range.
        let order = if dialect == Dialect::Yugabyte { " ASC" } else { "" };
        let mut statements = vec![format!(
            "CREATE SCHEMA IF NOT EXISTS {self}; {create} {self}.version (version bigint PRIMARY KEY); \
             {create} {self}.spaces (space text PRIMARY KEY, holder bigint NOT NULL, revision bigint NOT NULL); \
             {create} {self}.locks (space text PRIMARY KEY)"
        )];
        for table in Space::ALL.map(table) {
            statements.push(format!(
                "{create} {self}.{table} (key bytea NOT NULL, value bytea NOT NULL, PRIMARY KEY (key{order})); \
                 INSERT INTO {self}.spaces VALUES ('{table}', 0, 0) ON CONFLICT DO NOTHING; \
                 INSERT INTO {self}.locks VALUES ('{table}') ON CONFLICT DO NOTHING"
            ));
        }
        if is_postgres {
            // Compression and vacuum's truncation would delay appends. Free space lets an update skip the index.
            statements.push(format!(
                "ALTER TABLE {self}.journal ALTER value SET STORAGE EXTERNAL, \
                 SET (vacuum_truncate = off, toast.vacuum_truncate = off, toast_tuple_target = 8160); \
                 ALTER TABLE {self}.state SET (fillfactor = 80)"
            ));
        }
        statements
            .push(format!("INSERT INTO {self}.version VALUES ({VERSION}) ON CONFLICT DO NOTHING"));
        statements.join("; ")
    }
}

impl fmt::Display for SqlSchema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.0)
    }
}
