//! An operator may empty a database and restore it while its nodes run. One row of a node would fail that restore.
//!
//! Sessions outlive `DROP SCHEMA` and `TRUNCATE`, so a check at the login is not enough. A node examines its schema
//! at its first call, before it takes the lease, and after each sign of a loss: a refusal, a failed fence, or a lease
//! whose revision has gone back. Until the schema passes, no call reaches it.
//!
//! An examination reads every table, so a regular one would make the lease wait for `VACUUM FULL`. The holder
//! therefore does not notice if only `state` or `records` is emptied.

mod admission;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tombolo_settings::Settings;
use tombolo_storage::database::DatabaseError::{self, Fenced, Refused, Unavailable};
use tombolo_storage::database::{
    Area, ConnectionCounts, Database, DatabaseReader, Fence, KeyValue, Page, Selection,
    StoredLease, TransactionIds, WriteSet,
};
use tombolo_storage::disk::{CopyOnWriteDisk, Disk};
use tombolo_storage::{KnownRegion, StorageError, with_causes};

use self::admission::{Admission, NodeMemory};
use crate::connection::SqlConnection;
use crate::founding::{Founder, Founding};
use crate::pool::Lane;
use crate::schema::Creation;
use crate::{Pools, Postgres};

/// A region's schema as a node uses it. The node founds the region only if it knows of no earlier data.
#[derive(Debug)]
pub struct NodeDatabase {
    postgres: Postgres,
    directory: Arc<dyn Disk>,
    /// The node's knowledge of its region. An examination of the database holds this lock.
    memory: Mutex<NodeMemory>,
    /// The reason why the node waits for its data, if it does.
    wait: Mutex<Option<String>>,
    is_admitted: AtomicBool,
    /// The lease's greatest revision since the last examination. Any dump soon has a lower one.
    revision: AtomicU64,
}

impl NodeDatabase {
    /// Reads what the node's data `directory` knows. It does not use the network.
    pub fn new(settings: &Settings, directory: Arc<dyn Disk>) -> Result<Self, StorageError> {
        Self::pooled(&Pools::default(), settings, directory)
    }

    /// Works like [`Self::new`], and shares its connections with the other users of `pools`.
    pub fn pooled(
        pools: &Pools,
        settings: &Settings,
        directory: Arc<dyn Disk>,
    ) -> Result<Self, StorageError> {
        Ok(Self {
            postgres: Postgres::pooled(pools, settings, Creation::Explicit)?,
            memory: Mutex::new(NodeMemory::new(KnownRegion::read(&*directory)?, settings)),
            directory,
            wait: Mutex::default(),
            is_admitted: AtomicBool::new(false),
            revision: AtomicU64::new(0),
        })
    }

    /// Fails with the cause if the node of `directory` could not use its database. It changes nothing, and the node may run.
    pub fn check(settings: &Settings, directory: &Path) -> Result<(), StorageError> {
        let directory = CopyOnWriteDisk::unlocked(directory);
        let mut memory = NodeMemory::new(KnownRegion::read(&directory)?, settings);
        let postgres = Postgres::with(settings, Creation::Explicit)?;
        let admission = match postgres.take(Lane::Read) {
            Ok(connection) => {
                let admission = memory.admit(&connection)?;
                if matches!(admission, Admission::CreateTables) {
                    connection.schema.check_rights(&connection)?;
                }
                admission
            }
            Err(error) => memory.admit_without_login(error)?,
        };
        match admission {
            Admission::Wait(cause) => Err(Unavailable(cause).into()),
            _ => Ok(()),
        }
    }

    /// Makes `call` if the schema has passed. After a sign of a loss, the error names that loss.
    fn call<T>(&self, call: impl FnOnce() -> Result<T, DatabaseError>) -> Result<T, DatabaseError> {
        if !self.is_admitted.load(Ordering::SeqCst) {
            self.examine()?;
        }
        let result = call();
        if matches!(result, Err(Refused(_) | Fenced))
            && let Err(cause) = self.examine()
            && self.is_waiting()
        {
            return Err(cause);
        }
        result
    }

    /// The lease is lost with the data, so its holder must stop at once, and repeat nothing.
    fn write(
        &self,
        write: impl FnOnce() -> Result<(), DatabaseError>,
    ) -> Result<(), DatabaseError> {
        let mut outcome = None;
        let called = self.call(|| outcome.insert(write()).clone());
        match outcome {
            None | Some(Err(Refused(_) | Fenced)) if self.is_waiting() => Err(Fenced),
            _ => called,
        }
    }

    fn is_waiting(&self) -> bool {
        self.wait.lock().is_some()
    }

    fn examine(&self) -> Result<(), DatabaseError> {
        self.is_admitted.store(false, Ordering::SeqCst);
        let connection = self.postgres.take(Lane::Read);
        let mut memory = self.memory.lock();
        let admission = match connection {
            Ok(connection) => self.enter(&mut memory, &connection),
            Err(error) => memory.admit_without_login(error),
        };
        self.is_admitted.store(matches!(admission, Ok(Admission::Work(_))), Ordering::SeqCst);
        let mut wait = self.wait.lock();
        match admission {
            Ok(Admission::Wait(cause)) => {
                if wait.replace(cause.clone()).as_ref() != Some(&cause) {
                    tracing::error!(%cause, "this node waits for its region's data");
                }
                Err(Unavailable(cause))
            }
            Ok(Admission::Work(_)) => {
                if wait.take().is_some() {
                    tracing::info!("the database holds the region again");
                }
                Ok(())
            }
            Ok(_) => Err(Unavailable("the schema was emptied during its creation".into())),
            // A refusal would end a starting node.
            Err(Refused(cause)) if wait.is_some() || memory.awaits_rights(&cause) => {
                Err(Unavailable(cause))
            }
            Err(error) => Err(error),
        }
    }

    /// Founds the region if this node may, and remembers the region in which it will work.
    fn enter(
        &self,
        memory: &mut NodeMemory,
        connection: &SqlConnection,
    ) -> Result<Admission, DatabaseError> {
        let mut admission = memory.admit(connection)?;
        if matches!(admission, Admission::CreateTables) {
            connection.schema.create(connection)?;
            admission = memory.admit(connection)?;
        }
        if matches!(admission, Admission::RecordFounding) {
            connection.record_founding(Founder::Node)?;
            admission = memory.admit(connection)?;
        }
        if let Admission::Work(founding) = admission {
            self.remember(memory, founding)?;
            self.revision.store(connection.lease()?.revision, Ordering::SeqCst);
        }
        Ok(admission)
    }

    fn remember(&self, memory: &mut NodeMemory, founding: Founding) -> Result<(), DatabaseError> {
        if memory.known.is_none_or(|known| known.founded_at_ms < founding.at_ms) {
            let known = KnownRegion { founded_at_ms: founding.at_ms };
            known.write(&*self.directory).map_err(|error| {
                let cause = with_causes(&error);
                Unavailable(format!("this node cannot write to its data directory: {cause}"))
            })?;
            memory.known = Some(known);
        }
        Ok(())
    }

    /// An announcement has no fence. So its own statement checks that the tables were neither emptied nor restored.
    fn announce_if_intact(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError> {
        let connection = self.postgres.take(Lane::Write)?;
        let schema = &connection.schema;
        let revision = self.revision.load(Ordering::SeqCst).cast_signed();
        let is_intact = format!(
            "EXISTS (SELECT 1 FROM {schema}.nodes) \
             AND EXISTS (SELECT 1 FROM {schema}.spaces WHERE space = 'nodes' AND revision >= $1)"
        );
        if let Some(value) = value {
            let sql = format!(
                "INSERT INTO {schema}.nodes SELECT $2::bytea, $3::bytea WHERE {is_intact} \
                 ON CONFLICT (key) DO UPDATE SET value = excluded.value RETURNING 1"
            );
            if connection.query(&sql, &[&revision, &key, &value])?.is_empty() {
                return Err(Fenced);
            }
        } else {
            let sql = format!("DELETE FROM {schema}.nodes WHERE key = $2 AND {is_intact}");
            connection.query(&sql, &[&revision, &key])?;
        }
        connection.confirm()
    }
}

impl DatabaseReader for NodeDatabase {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        self.call(|| self.postgres.read(area, selection, bytes_max))
    }
}

impl Database for NodeDatabase {
    fn lease(&self) -> Result<StoredLease, DatabaseError> {
        let seen = self.revision.load(Ordering::SeqCst);
        let lease = self.call(|| self.postgres.lease())?;
        if lease.revision < seen {
            self.examine()?;
        }
        self.revision.fetch_max(lease.revision, Ordering::SeqCst);
        Ok(lease)
    }

    fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError> {
        if holder != 0 {
            self.examine()?;
        }
        self.call(|| self.postgres.transfer(expected, holder))
    }

    fn append(&self, fence: Fence<'_>, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        self.write(|| self.postgres.append(fence, entries))
    }

    fn commit(
        &self,
        fence: Fence<'_>,
        area: Area,
        revision: u64,
        writes: &WriteSet,
    ) -> Result<(), DatabaseError> {
        self.write(|| self.postgres.commit(fence, area, revision, writes))
    }

    fn announce(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError> {
        self.call(|| self.announce_if_intact(key, value))?;
        if value.is_some() {
            self.postgres.pool.resize();
        }
        Ok(())
    }

    fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError> {
        self.call(|| self.postgres.pin())
    }

    fn shared_pin(&self) -> Result<Arc<dyn DatabaseReader>, DatabaseError> {
        self.call(|| self.postgres.shared_pin())
    }

    fn resize_pool(&self) {
        self.postgres.resize_pool();
    }

    fn connections(&self) -> ConnectionCounts {
        self.postgres.connections()
    }

    fn transaction_ids(&self) -> Result<Option<TransactionIds>, DatabaseError> {
        self.postgres.transaction_ids()
    }
}
