//! Several databases speak PostgreSQL's protocol, and they differ in their settings and in what makes a commit durable.
//!
//! For example, PostgreSQL needs a synchronous standby, while Aurora's storage replicates by itself.

use tombolo_settings::Storage;
use tombolo_storage::database::DatabaseError::{self, Refused};
use tombolo_storage::database::TransactionIds;

use crate::connection::{SqlConnection, column};
use crate::failure;

/// A repeated write waits for the locks of an abandoned one. Without `lock_timeout`, such sessions would pile up.
/// It is below the default `deadlock_timeout`, so we give way before the server fails an operator's `DROP SCHEMA`.
/// The other timeouts would cancel commits, or end pins and reserved sessions. Older servers lack the last two.
const SESSION: &str = "SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0; \
    SET lock_timeout = '750ms'; SET default_transaction_isolation = 'read committed'; SET client_min_messages = 'warning'; \
    SELECT set_config(name, '0', false) FROM (VALUES ('transaction_timeout'), ('idle_session_timeout')) AS timeouts (name) \
    WHERE current_setting(name, true) IS NOT NULL";

/// PostgreSQL refuses writes when three million of its 2^31 transaction ids are left.
const TRANSACTION_IDS: u64 = (1 << 31) - 3_000_000;

/// A plan that is made for an empty table must still use the index later. Keepalives end a lost node's pins.
const POSTGRES_SESSION: &str = "SET synchronous_commit = on; SET plan_cache_mode = force_generic_plan; \
    SET enable_seqscan = off; SET enable_bitmapscan = off; SET jit = off; SET max_parallel_workers_per_gather = 0; \
    SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    Postgres,
    Aurora,
    Yugabyte,
    Cockroach,
}

impl Dialect {
    /// Recognizes the dialect and configures the session. It fails unless the server is a durable primary.
    pub(crate) fn set_up(
        connection: &SqlConnection,
        settings: &Storage,
    ) -> Result<Self, DatabaseError> {
        connection.run(SESSION)?;
        let row =
            connection.query_row("SELECT version(), current_setting('transaction_read_only')")?;
        let version: &str = column(&row, 0)?;
        let read_only: &str = column(&row, 1)?;
        if read_only != "off" {
            return Err(failure::read_only());
        }
        if version.contains("CockroachDB") {
            return Ok(Self::Cockroach);
        }
        if version.contains("-YB-") {
            return Ok(Self::Yugabyte);
        }
        connection.run(POSTGRES_SESSION)?;
        match Self::Postgres.check_durability(connection, settings) {
            // Aurora's catalog may not list this function, so only a call finds it.
            Err(Refused(_)) if connection.run("SELECT aurora_version()").is_ok() => {
                Ok(Self::Aurora)
            }
            Err(error) => Err(error),
            Ok(()) => Ok(Self::Postgres),
        }
    }

    /// Returns true if tables have PostgreSQL's files, locks and vacuum.
    pub(crate) fn has_postgres_storage(self) -> bool {
        matches!(self, Self::Postgres | Self::Aurora)
    }

    /// Reads how near the server is to a wraparound. Its oldest database decides, also for the ids of shared locks.
    ///
    /// PostgreSQL itself warns only within the last 2% of the ids, which a busy region uses in hours.
    pub(crate) fn transaction_ids(
        self,
        connection: &SqlConnection,
    ) -> Result<Option<TransactionIds>, DatabaseError> {
        if !self.has_catalog(connection, "pg_database")? {
            return Ok(None);
        }
        // The limit -2 marks a half-dropped database, which vacuum ignores.
        let row = connection.query_row(
            "SELECT max(greatest(age(datfrozenxid), mxid_age(datminmxid))) \
             FROM pg_catalog.pg_database WHERE datconnlimit <> -2",
        )?;
        let used = column::<i32>(&row, 0)?.unsigned_abs().into();
        Ok(Some(TransactionIds { used, limit: TRANSACTION_IDS }))
    }

    /// Returns what `ALTER DATABASE` and `ALTER ROLE` have set for `default_transaction_read_only`. Only new
    /// sessions get those values, so an open one must look for a change.
    pub(crate) fn read_only_defaults(
        self,
        connection: &SqlConnection,
    ) -> Result<Vec<String>, DatabaseError> {
        if !self.has_catalog(connection, "pg_db_role_setting")? {
            return Ok(Vec::new());
        }
        let find = "SELECT concat_ws(' ', setdatabase, setrole, setting) \
            FROM pg_catalog.pg_db_role_setting, unnest(setconfig) AS setting \
            WHERE setting LIKE 'default_transaction_read_only=%' \
            AND (setrole = 0 OR pg_get_userbyid(setrole) = session_user) ORDER BY 1";
        connection.query(find, &[])?.iter().map(|row| column(row, 0)).collect()
    }

    /// Returns true if the role may read this table of PostgreSQL's catalog. Some hosts hide the shared ones.
    fn has_catalog(self, connection: &SqlConnection, table: &str) -> Result<bool, DatabaseError> {
        let may_read = format!("SELECT has_table_privilege('pg_catalog.{table}', 'SELECT')");
        Ok(self.has_postgres_storage() && column(&connection.query_row(&may_read)?, 0)?)
    }

    /// Refuses a PostgreSQL that could lose a commit. The other databases replicate below SQL.
    pub(crate) fn check_durability(
        self,
        connection: &SqlConnection,
        settings: &Storage,
    ) -> Result<(), DatabaseError> {
        if self != Self::Postgres {
            return Ok(());
        }
        let row = connection.query_row(
            "SELECT current_setting('fsync'), current_setting('synchronous_standby_names')",
        )?;
        let fsync: &str = column(&row, 0)?;
        let standbys: &str = column(&row, 1)?;
        if fsync != "on" {
            return Err(Refused("the server runs with fsync = off; turn it on".into()));
        }
        if standbys.is_empty() && !settings.single_copy {
            return Err(Refused(
                "the server has no synchronous standbys; set its synchronous_standby_names, or accept the risk \
                 with storage.single_copy = true".into(),
            ));
        }
        Ok(())
    }
}
