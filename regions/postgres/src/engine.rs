//! The engines differ in their session settings and in what makes a commit durable.

use tombolo_settings::Storage;
use tombolo_storage::database::DatabaseError::{self, Refused, Unavailable};

use crate::connection::{Connection, column};

/// A repeated write waits for the locks of an abandoned one. Without the timeout, such sessions would pile up.
const SESSION: &str = "SET default_transaction_isolation = 'read committed'; SET lock_timeout = '4s'; \
    SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET client_min_messages = 'warning'";

/// A plan that is made for an empty table must still use the index later. Keepalives end a lost node's pins.
const POSTGRES_SESSION: &str = "SET synchronous_commit = on; SET plan_cache_mode = force_generic_plan; \
    SET enable_seqscan = off; SET enable_bitmapscan = off; SET jit = off; SET max_parallel_workers_per_gather = 0; \
    SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    Postgres,
    Aurora,
    Yugabyte,
    Cockroach,
}

impl Engine {
    /// Recognizes the engine and configures the session. It fails unless the server is a durable primary.
    pub(crate) fn set_up(
        connection: &Connection,
        settings: &Storage,
    ) -> Result<Self, DatabaseError> {
        let rows =
            connection.query("SELECT version(), current_setting('transaction_read_only')", &[])?;
        if column::<&str>(rows.first(), 1)? != "off" {
            return Err(Unavailable("the server is read-only".into()));
        }
        connection.run(SESSION)?;
        let version: &str = column(rows.first(), 0)?;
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
            checked => checked.map(|()| Self::Postgres),
        }
    }

    /// Refuses a PostgreSQL that could lose a commit. The other engines replicate below SQL.
    pub(crate) fn check_durability(
        self,
        connection: &Connection,
        settings: &Storage,
    ) -> Result<(), DatabaseError> {
        if self != Self::Postgres {
            return Ok(());
        }
        let rows = connection.query(
            "SELECT current_setting('fsync'), current_setting('synchronous_standby_names')",
            &[],
        )?;
        if column::<&str>(rows.first(), 0)? != "on" {
            return Err(Refused("the server runs with fsync = off; turn it on".into()));
        }
        if column::<&str>(rows.first(), 1)?.is_empty() && !settings.single_copy {
            return Err(Refused(
                "the server has no synchronous standbys; set its synchronous_standby_names, or accept the risk \
                 with storage.single_copy = true".into(),
            ));
        }
        Ok(())
    }
}
