//! Each space has a schema of its own. With a pool each, eight spaces on two nodes would fill a default server.
//!
//! So a process has one pool for each database, and a session serves any schema.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tombolo_settings::{Settings, Storage};
use tombolo_storage::database::DatabaseError;

use crate::dialer::Dialer;
use crate::pool::Pool;
use crate::schema::SqlSchema;

/// The pools of one process. A pool closes with its last user. Cloning shares them.
#[derive(Clone, Debug, Default)]
pub struct Pools(Arc<Mutex<Vec<KnownPool>>>);

#[derive(Debug)]
struct KnownPool {
    settings: Storage,
    pool: Weak<Pool>,
}

impl Pools {
    /// Returns the pool for `[storage]`. The logins of a new one check `schema`.
    pub(crate) fn get(
        &self,
        settings: &Settings,
        schema: &SqlSchema,
    ) -> Result<Arc<Pool>, DatabaseError> {
        let mut pools = self.0.lock();
        pools.retain(|known| known.pool.strong_count() > 0);
        // The length of a lease does not concern the sessions.
        let wanted = Storage { lease: Duration::ZERO, ..settings.storage.clone() };
        let known = pools.iter().find(|known| known.settings == wanted);
        if let Some(pool) = known.and_then(|known| known.pool.upgrade()) {
            pool.share();
            return Ok(pool);
        }
        let pool = Pool::new(Dialer::new(settings, schema.clone())?, wanted.connections_max);
        pools.push(KnownPool { settings: wanted, pool: Arc::downgrade(&pool) });
        Ok(pool)
    }
}
