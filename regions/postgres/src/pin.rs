//! A pin is a read-only transaction. It never reconnects. While it lasts, vacuum keeps the rows that it sees.
//!
//! A transaction keeps its locks, and the server cannot see a deadlock that passes through us: `REINDEX` waits for a
//! pin, which ends only after a call that waits for `REINDEX`. So each read rolls back to a savepoint. That frees
//! its locks, and keeps the snapshot.

use std::sync::Mutex;
use std::time::Duration;

use tombolo_storage::database::{Area, DatabaseError, DatabaseReader, Page, Selection};

use crate::connection::lock;
use crate::failure;
use crate::pool::Pooled;
use crate::schema::table;

const UNLOCK: &str = "ROLLBACK TO SAVEPOINT unlocked";
/// The time for which a read waits for a table under maintenance. Its failure would end a backup.
const PINNED_LOCK_WAIT: Duration = Duration::from_secs(30);

/// Threads that share a pin take turns.
#[derive(Debug)]
pub(crate) struct Pin(Mutex<Pooled>);

impl Pin {
    pub(crate) fn new(connection: Pooled) -> Result<Self, DatabaseError> {
        // The first read takes the snapshot.
        connection.run(&format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY; SAVEPOINT unlocked; \
             SELECT version FROM {}.version; {UNLOCK}",
            connection.schema
        ))?;
        Ok(Self(Mutex::new(connection)))
    }
}

impl DatabaseReader for Pin {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        let connection = lock(&self.0);
        let page = connection.outwait_locks(PINNED_LOCK_WAIT, || {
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

impl Drop for Pin {
    fn drop(&mut self) {
        lock(&self.0).send("ROLLBACK");
    }
}
