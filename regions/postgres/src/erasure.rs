//! A region that leaves a space drops the space's schema, while its other nodes may not know of that yet.
//!
//! So the drop is fenced like a write. It fails if a node has taken or renewed the lease since the caller looked.

use std::thread;
use std::time::Instant;

use tombolo_storage::database::{Database as _, DatabaseError, StoredLease};

use crate::Postgres;
use crate::pool::Lane;
use crate::schema::TABLES;

/// The number of looks at a lease within its duration.
const LEASE_POLLS: u32 = 10;

impl Postgres {
    /// Returns the lease, unless a node renews it. A killed node has not freed it, so this may wait for its duration.
    pub fn idle_lease(&self) -> Result<Option<StoredLease>, DatabaseError> {
        let first = self.lease()?;
        let began = Instant::now();
        while first.holder != 0 && began.elapsed() < self.lease {
            // The database does not announce a renewal. An early look would do no harm.
            thread::park_timeout(self.lease / LEASE_POLLS);
            let now = self.lease()?;
            if now != first {
                return Ok((now.holder == 0).then_some(now));
            }
        }
        Ok(Some(first))
    }

    /// Drops the region's tables if the lease is still `idle`, and then the schema.
    pub fn erase(&self, idle: StoredLease) -> Result<(), DatabaseError> {
        let connection = self.take(Lane::StateWrite)?;
        let schema = &self.schema;
        let holder = idle.holder.cast_signed();
        let revision = idle.revision.cast_signed();
        let tables = TABLES.map(|table| format!("{schema}.{table}")).join(", ");
        connection.run(&format!(
            "BEGIN; UPDATE {schema}.spaces SET revision = \
             CASE WHEN holder = {holder} AND revision = {revision} THEN revision + 1 END WHERE space = 'nodes'; \
             DROP TABLE {tables}; COMMIT"
        ))?;
        connection.confirm()?;
        // An administrator may own the schema, or keep other tables in it.
        if let Err(cause) = connection.run(&format!("DROP SCHEMA {schema}")) {
            tracing::warn!(%schema, %cause, "dropped the space's tables, but not their schema");
        }
        Ok(())
    }
}
