//! A node that has lost the lease must write nothing, even if it froze in the middle of a commit.
//!
//! So a fenced write locks its row of `spaces` until it has committed, and a transfer waits for all those rows. The
//! statement that takes this lock travels together with its commit, so a frozen holder never holds it. A fence fails
//! by setting a revision to NULL: the error stops the commit that follows.

use std::ops::Range;
use std::time::Duration;

use tombolo_storage::database::{Area, DatabaseError, Fence, KeyValue, StoredLease, WriteSet};

use crate::connection::{LOCK_WAIT, SqlConnection, column};
use crate::pool::Pooled;
use crate::schema::table;

/// The size of one statement, unless a single entry is larger. `CockroachDB` takes messages of up to 16 MiB.
const CHUNK_BYTES: usize = 4 << 20;
/// The rows of one statement. It must end within its timeout even if each row is read from the disk.
const CHUNK_ROWS: usize = 2_048;

const ENTRIES: &str = "unnest($1::bytea[], $2::bytea[]) AS entry (key, value)";
const REPLACE: &str = "ON CONFLICT (key) DO UPDATE SET value = excluded.value";

/// The entries of one statement, as the two arrays that [`ENTRIES`] joins.
struct Chunk<'a> {
    keys: Vec<&'a [u8]>,
    values: Vec<&'a [u8]>,
}

/// Returns as many of the first entries as fit one statement.
fn first_chunk(entries: &[KeyValue]) -> Chunk<'_> {
    let mut keys = Vec::new();
    let mut values = Vec::new();
    let mut bytes = 0;
    for (key, value) in entries.iter().take(CHUNK_ROWS) {
        bytes += key.len() + value.len();
        if bytes > CHUNK_BYTES && !keys.is_empty() {
            break;
        }
        keys.push(&key[..]);
        values.push(&value[..]);
    }
    Chunk { keys, values }
}

impl SqlConnection {
    pub(crate) fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError> {
        let schema = &self.schema;
        let old = expected.holder.cast_signed();
        let revision = expected.revision.cast_signed();
        let new = holder.cast_signed();
        self.run(&format!(
            "BEGIN; UPDATE {schema}.spaces SET revision = \
             CASE WHEN holder = {old} AND revision = {revision} THEN revision + 1 END WHERE space = 'nodes'; \
             UPDATE {schema}.spaces SET holder = {new}; COMMIT"
        ))?;
        self.confirm()
    }

    pub(crate) fn upsert(&self, area: Area, mut entries: &[KeyValue]) -> Result<(), DatabaseError> {
        let sql = format!(
            "INSERT INTO {}.{} SELECT key, value FROM {ENTRIES} {REPLACE}",
            self.schema,
            table(area)
        );
        while !entries.is_empty() {
            let Chunk { keys, values } = first_chunk(entries);
            self.query(&sql, &[&keys, &values])?;
            entries = &entries[keys.len()..];
        }
        self.confirm()
    }

    pub(crate) fn delete(&self, area: Area, keys: &[Vec<u8>]) -> Result<(), DatabaseError> {
        let sql =
            format!("DELETE FROM {}.{} WHERE key = ANY($1::bytea[])", self.schema, table(area));
        for keys in keys.chunks(CHUNK_ROWS) {
            self.query(&sql, &[&keys])?;
        }
        self.confirm()
    }

    /// Deletes the keys in `range`, with one statement for each chunk.
    fn clear(&self, area: Area, range: &Range<Vec<u8>>) -> Result<(), DatabaseError> {
        let schema = &self.schema;
        let table = table(area);
        let find = format!(
            "SELECT key FROM {schema}.{table} WHERE key >= $1 AND key < $2 ORDER BY key LIMIT 1 OFFSET {CHUNK_ROWS}"
        );
        let delete = format!("DELETE FROM {schema}.{table} WHERE key >= $1 AND key < $2");
        let mut start = range.start.clone();
        while start < range.end {
            let found = self.query(&find, &[&start, &range.end])?;
            let end = match found.first() {
                Some(row) => column(row, 0)?,
                None => range.end.clone(),
            };
            self.query(&delete, &[&start, &end])?;
            start = end;
        }
        Ok(())
    }
}

/// The effect of a write on the revision of its area.
#[derive(Clone, Copy)]
enum RevisionChange {
    Keep,
    /// The area must have the revision before this one. After an attempt without an answer, it may have this one.
    AdvanceTo(u64),
}

/// One fenced write.
pub(crate) struct FencedWrite<'a> {
    pub(crate) connection: &'a Pooled,
    pub(crate) fence: Fence<'a>,
    pub(crate) area: Area,
    /// The silence after which the server rolls back, and so frees the rows for the next holder.
    pub(crate) idle_max: Duration,
}

impl FencedWrite<'_> {
    /// Appends to the journal. It takes one round trip, unless the entries exceed a statement.
    pub(crate) fn append(&self, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        let Self { connection, fence, .. } = self;
        let Chunk { keys, values } = first_chunk(entries);
        if keys.len() < entries.len() {
            return self.run(RevisionChange::Keep, &|| connection.upsert(self.area, entries));
        }
        let sql = format!(
            "WITH fence AS ({} FOR SHARE), \
             written AS (INSERT INTO {}.journal SELECT key, value FROM fence, {ENTRIES} {REPLACE} RETURNING 1) \
             SELECT 1 FROM fence",
            self.fence_query("$3", "$4"),
            connection.schema
        );
        let holder = fence.holder.cast_signed();
        let fence_rows = connection.outwait_locks(LOCK_WAIT, || {
            connection.query(&sql, &[&keys, &values, &holder, &fence.journal_key])
        })?;
        if fence_rows.is_empty() {
            return Err(DatabaseError::Fenced);
        }
        connection.confirm()
    }

    pub(crate) fn commit(&self, revision: u64, batch: &WriteSet) -> Result<(), DatabaseError> {
        let Self { connection, area, .. } = *self;
        self.run(RevisionChange::AdvanceTo(revision), &|| {
            for range in &batch.cleared {
                connection.clear(area, range)?;
            }
            connection.delete(area, &batch.removed)?;
            connection.upsert(area, &batch.written)
        })
    }

    /// Commits `edit` if the fence holds, and if the area's revision fits.
    fn run(
        &self,
        revision: RevisionChange,
        edit: &dyn Fn() -> Result<(), DatabaseError>,
    ) -> Result<(), DatabaseError> {
        let connection = self.connection;
        connection.outwait_locks(LOCK_WAIT, || {
            self.transaction(revision, edit).inspect_err(|_| connection.send("ROLLBACK"))
        })?;
        connection.confirm()
    }

    fn transaction(
        &self,
        revision: RevisionChange,
        edit: &dyn Fn() -> Result<(), DatabaseError>,
    ) -> Result<(), DatabaseError> {
        let Self { connection, fence, .. } = self;
        let schema = &connection.schema;
        let table = table(self.area);
        let holder = fence.holder.cast_signed();
        // `REINDEX` stops writers and then waits for readers, so a reader that turned into a writer would deadlock.
        let lock_tables = if connection.dialect().has_postgres_storage() {
            format!("LOCK TABLE {schema}.{table}, {schema}.spaces IN ROW EXCLUSIVE MODE;")
        } else {
            String::new()
        };
        // The row's lock keeps a late attempt from interleaving with a later commit.
        connection.run(&format!(
            "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '{}ms'; {lock_tables} \
             SELECT 1 FROM {schema}.locks WHERE space = '{table}' FOR UPDATE",
            self.idle_max.as_millis()
        ))?;
        // The edits may change the journal, so its key is checked before them. A restore would end the session.
        let is_fenced = connection
            .query(&self.fence_query("$1", "$2"), &[&holder, &fence.journal_key])?
            .is_empty();
        if is_fenced {
            return Err(DatabaseError::Fenced);
        }
        edit()?;
        let case = match revision {
            RevisionChange::Keep => format!("holder = {holder} THEN revision"),
            RevisionChange::AdvanceTo(next) => {
                let previous = next.saturating_sub(1).cast_signed();
                let next = next.cast_signed();
                format!("holder = {holder} AND revision IN ({previous}, {next}) THEN {next}")
            }
        };
        connection.run(&format!(
            "UPDATE {schema}.spaces SET revision = CASE WHEN {case} END WHERE space = '{table}'; COMMIT"
        ))
    }

    /// Returns a query that has a row if the fence holds. `holder` and `key` name its parameters, such as `$1`.
    fn fence_query(&self, holder: &str, key: &str) -> String {
        let schema = &self.connection.schema;
        let table = table(self.area);
        format!(
            "SELECT 1 FROM {schema}.spaces WHERE space = '{table}' AND holder = {holder} \
             AND (octet_length({key}::bytea) = 0 OR EXISTS (SELECT 1 FROM {schema}.journal WHERE key >= {key}::bytea))"
        )
    }
}
