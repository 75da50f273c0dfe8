//! A pin is a read-only transaction. It never reconnects. While it lasts, vacuum keeps the rows that it sees.
//!
//! A transaction keeps its locks, and the server cannot see a deadlock that passes through us: `REINDEX` waits for a
//! pin, which ends only after a call that waits for `REINDEX`. So each read rolls back to a savepoint. That frees
//! its locks, and keeps the snapshot.
//!
//! A snapshot covers all schemas. So the candidates of all spaces share one session for their pins.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tombolo_storage::database::{Area, DatabaseError, DatabaseReader, Page, Selection};

use crate::pool::{Lane, PIN_WAIT_MAX, Pooled};
use crate::schema::{SqlSchema, table};
use crate::{Postgres, failure};

const UNLOCK: &str = "ROLLBACK TO SAVEPOINT unlocked";
/// The time for which a read waits for a table under maintenance. Its failure would end a backup.
const PINNED_LOCK_WAIT: Duration = Duration::from_secs(30);
/// The age at which a shared snapshot is replaced.
const SHARED_TIME: Duration = Duration::from_secs(1);

/// An open transaction. Threads that share it take turns.
#[derive(Debug)]
pub(crate) struct SqlSnapshot {
    connection: Mutex<Pooled>,
    began: Instant,
}

impl SqlSnapshot {
    fn begin(connection: Pooled) -> Result<Arc<Self>, DatabaseError> {
        // The first read takes the snapshot.
        connection.run(&format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY; SAVEPOINT unlocked; \
             SELECT version FROM {}.version; {UNLOCK}",
            connection.schema
        ))?;
        Ok(Arc::new(Self { connection: Mutex::new(connection), began: Instant::now() }))
    }

    /// Returns the pool's latest snapshot.
    fn shared(database: &Postgres) -> Result<Arc<Self>, DatabaseError> {
        let asked = Instant::now();
        let mut shared = database.pool.snapshot.lock();
        if let Some(snapshot) = shared.upgrade()
            && snapshot.began.elapsed() < SHARED_TIME
            && snapshot.connection.lock().is_current()
        {
            return Ok(snapshot);
        }
        // The waits of many spaces must not add up.
        if asked.elapsed() >= PIN_WAIT_MAX / 2 {
            return Err(DatabaseError::Unavailable("no connection is free for a snapshot".into()));
        }
        let snapshot = Self::begin(database.take(Lane::Pin)?)?;
        *shared = Arc::downgrade(&snapshot);
        Ok(snapshot)
    }
}

/// One schema in a snapshot.
#[derive(Debug)]
pub(crate) struct PinnedRevision {
    snapshot: Arc<SqlSnapshot>,
    schema: SqlSchema,
    lock_wait: Duration,
}

impl PinnedRevision {
    pub(crate) fn new(connection: Pooled) -> Result<Self, DatabaseError> {
        let schema = connection.schema.clone();
        Ok(Self { snapshot: SqlSnapshot::begin(connection)?, schema, lock_wait: PINNED_LOCK_WAIT })
    }

    /// Returns a pin on the shared snapshot. Its reads make one attempt, so that a locked table of one space does not
    /// stop the other spaces.
    pub(crate) fn shared(database: &Postgres) -> Result<Arc<Self>, DatabaseError> {
        let mut last = database.shared_pin.lock();
        let snapshot = SqlSnapshot::shared(database)?;
        if let Some(pin) = last.upgrade().filter(|pin| Arc::ptr_eq(&pin.snapshot, &snapshot)) {
            return Ok(pin);
        }
        let pin =
            Arc::new(Self { snapshot, schema: database.schema.clone(), lock_wait: Duration::ZERO });
        *last = Arc::downgrade(&pin);
        Ok(pin)
    }
}

impl DatabaseReader for PinnedRevision {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        let mut connection = self.snapshot.connection.lock();
        connection.set_schema(&self.schema);
        let page = connection.outwait_locks(self.lock_wait, || {
            let page = read_checked(&connection, area, selection, bytes_max);
            connection.send(UNLOCK);
            page
        });
        // Another server may have taken over, and may lack commits that this one has.
        if connection.is_read_only() { Err(failure::read_only()) } else { page }
    }
}

/// Reads a page, unless the table only seems empty. `VACUUM FULL` keeps the rows of older snapshots, but `TRUNCATE` and a
/// rewriting `ALTER TABLE` hide them. The snapshot still shows the table's former file in the catalog.
fn read_checked(
    connection: &Pooled,
    area: Area,
    selection: Selection<'_>,
    bytes_max: usize,
) -> Result<Page, DatabaseError> {
    let page = connection.read(area, selection, bytes_max)?;
    let has_found_nothing = page.entries.is_empty() && !matches!(selection, Selection::Keys([]));
    if !has_found_nothing || !connection.dialect().has_postgres_storage() {
        return Ok(page);
    }
    let table = format!("{}.{}", connection.schema, table(area));
    let find = format!(
        "SELECT 1 FROM pg_catalog.pg_class WHERE oid = $1::text::regclass \
         AND relfilenode <> pg_relation_filenode(oid) AND (SELECT key FROM {table} ORDER BY key LIMIT 1) IS NULL"
    );
    if connection.query(&find, &[&connection.schema.resolve(&table)])?.is_empty() {
        return Ok(page);
    }
    Err(DatabaseError::Unavailable(format!("the table {table} was rewritten during a snapshot")))
}

impl Drop for SqlSnapshot {
    fn drop(&mut self) {
        self.connection.lock().send("ROLLBACK");
    }
}
