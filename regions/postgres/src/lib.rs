//! This crate implements [`Database`] on PostgreSQL's protocol.
//!
//! ```text
//!  caller's thread: Postgres ─▶ Pool ─▶ Connection ─▶ Socket ═▶ primary
//!                                 └─▶ Dialer: TLS, password, durability, schema
//! ```
//!
//! A call does all its work on its own thread, and blocks while it waits. A statement is never cancelled,
//! because a cancelled commit reports success without its standbys. After a timeout the connection is closed.

mod connection;
mod dialect;
mod dialer;
mod erasure;
mod failure;
mod founding;
mod node;
mod pin;
mod pool;
mod pools;
mod reads;
mod schema;
mod socket;
mod warnings;
mod writes;

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tombolo_settings::Settings;
use tombolo_storage::database::{
    Area, ConnectionCounts, Database, DatabaseError, DatabaseReader, Fence, KeyValue, Page,
    Selection, StoredLease, TransactionIds, WriteSet,
};

use crate::connection::LOCK_WAIT;
pub use crate::founding::Founded;
pub use crate::node::NodeDatabase;
use crate::pin::PinnedRevision;
use crate::pool::{Lane, Pool, Pooled};
pub use crate::pools::Pools;
use crate::schema::{Creation, SqlSchema};
use crate::writes::FencedWrite;

/// A thread of low priority commits the state, so it gets at least this time between two statements.
const STATE_IDLE_MIN: Duration = Duration::from_secs(3);

/// One region's schema in a database.
#[derive(Debug)]
pub struct Postgres {
    pool: Arc<Pool>,
    schema: SqlSchema,
    lease: Duration,
    /// The last result of [`Database::shared_pin`].
    shared_pin: Mutex<Weak<PinnedRevision>>,
}

impl Postgres {
    /// Checks `[storage]` and its files, without using the network. The first call connects and creates the schema.
    pub fn new(settings: &Settings) -> Result<Self, DatabaseError> {
        Self::with(settings, Creation::AtLogin)
    }

    /// Works like [`Self::new`]. A role that may create no schema gets tables with other names in one that it has.
    pub fn scratch(settings: &Settings) -> Result<Self, DatabaseError> {
        Self::with(settings, Creation::Scratch)
    }

    fn with(settings: &Settings, creation: Creation) -> Result<Self, DatabaseError> {
        Self::pooled(&Pools::default(), settings, creation)
    }

    fn pooled(
        pools: &Pools,
        settings: &Settings,
        creation: Creation,
    ) -> Result<Self, DatabaseError> {
        let schema = SqlSchema::of(settings, creation);
        let pool = pools.get(settings, &schema)?;
        Ok(Self { pool, schema, lease: settings.storage.lease, shared_pin: Mutex::default() })
    }

    fn take(&self, lane: Lane) -> Result<Pooled, DatabaseError> {
        self.pool.take(&self.schema, lane)
    }

    /// Returns the statement that [`Self::remove`] runs.
    pub fn removal(&self) -> String {
        self.schema.removal()
    }

    /// Removes the region's schema with all its data. Of a borrowed schema, it removes only its own tables.
    pub fn remove(self) -> Result<(), DatabaseError> {
        let connection = self.take(Lane::StateWrite)?;
        connection.run(&self.removal())
    }
}

impl DatabaseReader for Postgres {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        let lane = match area {
            Area::Nodes => Lane::Lease,
            Area::Journal | Area::Metadata => Lane::Read,
            Area::State => Lane::StateRead,
        };
        let connection = self.take(lane)?;
        connection.outwait_locks(LOCK_WAIT, || connection.read(area, selection, bytes_max))
    }
}

impl Database for Postgres {
    fn lease(&self) -> Result<StoredLease, DatabaseError> {
        let connection = self.take(Lane::Lease)?;
        connection.outwait_locks(LOCK_WAIT, || connection.lease())
    }

    fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError> {
        if holder != 0 {
            self.pool.resize();
            self.pool.check_enough_for_holder()?;
        }
        self.take(Lane::Lease)?.transfer(expected, holder)
    }

    fn append(&self, fence: Fence<'_>, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        let connection = self.take(Lane::Append)?;
        FencedWrite { connection: &connection, fence, area: Area::Journal, idle_max: self.lease }
            .append(entries)
    }

    fn commit(
        &self,
        fence: Fence<'_>,
        area: Area,
        revision: u64,
        batch: &WriteSet,
    ) -> Result<(), DatabaseError> {
        let lane = match area {
            Area::Nodes => Lane::Lease,
            Area::Journal | Area::Metadata => Lane::Write,
            Area::State => Lane::StateWrite,
        };
        if lane == Lane::Lease {
            self.pool.check_enough_for_holder()?;
            self.pool.reserve_for(self.lease);
        }
        let idle_max =
            if area == Area::State { self.lease.max(STATE_IDLE_MIN) } else { self.lease };
        let connection = self.take(lane)?;
        FencedWrite { connection: &connection, fence, area, idle_max }.commit(revision, batch)
    }

    fn announce(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError> {
        let connection = self.take(Lane::Write)?;
        match value {
            Some(value) => connection.upsert(Area::Nodes, &[(key.into(), value.into())])?,
            None => return connection.delete(Area::Nodes, &[key.into()]),
        }
        drop(connection);
        self.pool.resize();
        Ok(())
    }

    fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError> {
        Ok(Box::new(PinnedRevision::new(self.take(Lane::Pin)?)?))
    }

    fn shared_pin(&self) -> Result<Arc<dyn DatabaseReader>, DatabaseError> {
        Ok(PinnedRevision::shared(self)?)
    }

    fn resize_pool(&self) {
        self.pool.resize();
    }

    fn connections(&self) -> ConnectionCounts {
        self.pool.counts()
    }

    fn transaction_ids(&self) -> Result<Option<TransactionIds>, DatabaseError> {
        let connection = self.take(Lane::Read)?;
        connection.dialect().transaction_ids(&connection)
    }
}
