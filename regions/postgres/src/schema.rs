//! Several regions may share a database, so each has a schema of its own, such as `tombolo_shop_eu-west`:
//!
//! ```text
//! nodes, journal, records, state (key, value)   one table for each area
//! spaces (space, holder, revision)              the fences; a transfer changes all four holders
//! locks (space)                                 a row lock orders the commits of an area
//! version (version)                             written last
//! ```

mod creation;
mod survey;

use std::borrow::Cow;
use std::fmt;
use std::sync::{Arc, OnceLock};

use tombolo_settings::Settings;
use tombolo_storage::database::{Area, DatabaseError};

pub(crate) use self::survey::Survey;
use crate::connection::{SqlConnection, column};
use crate::dialect::Dialect;

const VERSION: i64 = 1;
pub(crate) const TABLES: [&str; 7] =
    ["version", "spaces", "locks", "nodes", "journal", "records", "state"];
/// The room for a cluster's id in a schema's name. The server truncates a name to 63 bytes.
const CLUSTER_BYTES: usize = 30;

/// Returns the name of an area's table, and of its rows in `spaces` and `locks`.
pub(crate) fn table(area: Area) -> &'static str {
    match area {
        Area::Nodes => "nodes",
        Area::Journal => "journal",
        Area::Metadata => "records",
        Area::State => "state",
    }
}

/// When missing tables are created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Creation {
    AtLogin,
    /// The login creates the tables, in an existing schema if the role may not create a schema.
    Scratch,
    /// Only [`SqlSchema::create`] creates the tables.
    Explicit,
}

/// A region's schema. It displays as a quoted identifier. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct SqlSchema(Arc<SchemaFacts>);

#[derive(Debug)]
struct SchemaFacts {
    name: String,
    creation: Creation,
    /// Set by its first session.
    dialect: OnceLock<Dialect>,
    /// The text before each table's name, if the tables are in another schema.
    borrowed: OnceLock<String>,
}

impl SqlSchema {
    /// A cluster's id has no underscore, dot or quote, so no two regions get the same name.
    pub(crate) fn of(settings: &Settings, creation: Creation) -> Self {
        let mut cluster = settings.cluster.id.to_string();
        if settings.is_witness() {
            // The region may still be erasing its copy of that space.
            cluster.push_str("+witness");
        }
        if cluster.len() > CLUSTER_BYTES || settings.space.is_some() {
            let hash = blake3::hash(cluster.as_bytes()).to_hex();
            cluster = format!("{:.13}.{hash:.16}", settings.cluster.id.plain());
        }
        Self(Arc::new(SchemaFacts {
            name: format!("tombolo_{cluster}_{}", settings.region.name),
            creation,
            dialect: OnceLock::new(),
            borrowed: OnceLock::new(),
        }))
    }

    /// Returns a number that no other schema of this process has now.
    pub(crate) fn key(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    pub(crate) fn set_dialect(&self, dialect: Dialect) {
        self.0.dialect.get_or_init(|| dialect);
    }

    /// Refuses a newer schema to a new session, and creates a missing one if that is due at the login.
    pub(crate) fn migrate(
        &self,
        connection: &SqlConnection,
        dialect: Dialect,
    ) -> Result<(), DatabaseError> {
        self.set_dialect(dialect);
        let exists = self.0.borrowed.get().is_some() || self.has_version(connection)?;
        if exists || self.0.creation == Creation::Explicit {
            return Ok(());
        }
        self.create(connection)
    }

    /// Returns true if the version has been written, and refuses a newer one.
    fn has_version(&self, connection: &SqlConnection) -> Result<bool, DatabaseError> {
        let find =
            "SELECT 1 FROM pg_catalog.pg_tables WHERE schemaname = $1 AND tablename = 'version'";
        if connection.query(find, &[&self.0.name])?.is_empty() {
            return Ok(false);
        }
        let sql = format!("SELECT coalesce(max(version), 0) FROM {self}.version");
        let version: i64 = column(&connection.query_row(&sql)?, 0)?;
        if version > VERSION {
            return Err(DatabaseError::Refused(format!(
                "schema {self} has version {version}, but this release reads version {VERSION}; upgrade Tombolo"
            )));
        }
        Ok(version == VERSION)
    }
}

impl fmt::Display for SqlSchema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.0.name)
    }
}

/// The storage check needs tables of its own, but its role may be unable to create a schema.
///
/// It then borrows a schema, where a region may be at work, and its own schema's name becomes a prefix. For example,
/// `"tombolo_storage-check_r1".state` becomes `tombolo_shop_us.tombolo_storage_check_r1_state`. The connection renames
/// the tables as it sends a statement, so no statement can name a table of that region.
impl SqlSchema {
    fn is_scratch(&self) -> bool {
        self.0.creation == Creation::Scratch
    }

    /// Chooses a schema in which the role may create tables, if possible one of Tombolo. Returns false if there is none.
    fn borrow_schema(&self, connection: &SqlConnection) -> Result<bool, DatabaseError> {
        let find = "SELECT quote_ident(nspname) FROM pg_catalog.pg_namespace WHERE nspname !~ '^pg_' \
            AND has_schema_privilege(oid, 'USAGE') AND has_schema_privilege(oid, 'CREATE') \
            ORDER BY nspname !~ '^tombolo_', nspname LIMIT 1";
        let Some(row) = connection.query(find, &[])?.pop() else { return Ok(false) };
        let schema: &str = column(&row, 0)?;
        let name = self.0.name.replace(['-', '.'], "_");
        self.0.borrowed.get_or_init(|| format!("{schema}.{name}_"));
        Ok(true)
    }

    /// Returns `sql` with the real names of the tables.
    pub(crate) fn resolve<'a>(&self, sql: &'a str) -> Cow<'a, str> {
        match self.0.borrowed.get() {
            Some(prefix) => sql.replace(&format!("{self}."), prefix).into(),
            None => sql.into(),
        }
    }

    /// Returns the statement that removes all that was created.
    pub(crate) fn removal(&self) -> String {
        match self.0.borrowed.get() {
            Some(prefix) => {
                let tables = TABLES.map(|table| format!("{prefix}{table}"));
                format!("DROP TABLE {}", tables.join(", "))
            }
            None => format!("DROP SCHEMA {self} CASCADE"),
        }
    }
}
