//! A region serves 5,000 feeds, and one login could open them all. Every other user would then be refused.
//!
//! So a pool counts what each user holds. Its first half goes to whoever asks, so that a region with one busy user
//! wastes little. Of the second half, a user gets something only while it holds less than its *share*. With the default
//! of 1 %, a lone user gets 2,500 feeds, and each other user 50.
//!
//! A client that is no user has no share, and takes no lock here. Nothing waits in a pool.

mod holdings;
mod limit;

use core::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

pub(crate) use self::holdings::Holdings;
pub use self::holdings::UserId;
pub use self::limit::{PoolLimit, ShareExhausted};

/// A limited number of things that clients hold, such as feeds or sockets. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Pool(Arc<SharedPool>);

#[derive(Debug)]
struct SharedPool {
    limit: PoolLimit,
    used: AtomicUsize,
    holdings: Mutex<Holdings>,
}

/// Some units of a pool, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct PoolPermit {
    pool: Pool,
    user: Option<UserId>,
    units: usize,
}

/// The reason why a pool gives no permit. A later attempt can succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PoolRefusal {
    /// The pool with this name has no room for any client.
    #[error("the region's limit of {0} is reached")]
    Full(&'static str),
    /// The rest of the pool is for other clients.
    #[error(transparent)]
    Share(#[from] ShareExhausted),
}

impl Pool {
    /// Creates an empty pool.
    pub fn new(limit: PoolLimit) -> Self {
        Self(Arc::new(SharedPool { limit, used: AtomicUsize::new(0), holdings: Mutex::default() }))
    }

    /// Returns the units that all clients hold.
    pub fn used(&self) -> usize {
        self.0.used.load(Ordering::Relaxed)
    }

    /// Returns the most units.
    pub fn units_max(&self) -> usize {
        self.0.limit.units_max
    }

    /// Takes one unit.
    pub fn take(&self, user: Option<UserId>) -> Result<PoolPermit, PoolRefusal> {
        self.take_many(user, 1)
    }

    /// Takes all of `units` or none.
    pub fn take_many(&self, user: Option<UserId>, units: usize) -> Result<PoolPermit, PoolRefusal> {
        self.take_up_to(self.units_max(), user, units)
    }

    /// Takes one unit, even of a full pool. It is for things whose total is limited elsewhere.
    pub fn take_within_share(&self, user: Option<UserId>) -> Result<PoolPermit, PoolRefusal> {
        self.take_up_to(usize::MAX, user, 1)
    }

    /// A refused attempt changes no count, so it never causes another refusal.
    fn take_up_to(
        &self,
        used_max: usize,
        user: Option<UserId>,
        units: usize,
    ) -> Result<PoolPermit, PoolRefusal> {
        let SharedPool { limit, used, .. } = &*self.0;
        let take = || {
            let add = |used: usize| Some(used + units).filter(|sum| *sum <= used_max);
            let added = used.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add);
            added.map_err(|_| PoolRefusal::Full(limit.name))
        };
        if let Some(user) = &user {
            let mut holdings = self.holdings();
            limit.check_share(self.used() + units, holdings.of(user) + units)?;
            take()?;
            holdings.replace(user, 0, units);
        } else {
            take()?;
        }
        Ok(PoolPermit { pool: self.clone(), user, units })
    }

    fn holdings(&self) -> MutexGuard<'_, Holdings> {
        self.0.holdings.lock()
    }
}

impl PoolPermit {
    /// Returns the user for whom it counts.
    pub fn user(&self) -> Option<UserId> {
        self.user.clone()
    }

    /// Counts the permit for a user who has logged in after it was taken. A permit stays with its first user.
    pub fn assign(&mut self, user: Option<UserId>) -> Result<(), ShareExhausted> {
        let (None, Some(user)) = (&self.user, user) else { return Ok(()) };
        let mut holdings = self.pool.holdings();
        self.pool.0.limit.check_share(self.pool.used(), holdings.of(&user) + self.units)?;
        holdings.replace(&user, 0, self.units);
        self.user = Some(user);
        Ok(())
    }
}

impl Drop for PoolPermit {
    fn drop(&mut self) {
        if let Some(user) = &self.user {
            self.pool.holdings().replace(user, self.units, 0);
        }
        self.pool.0.used.fetch_sub(self.units, Ordering::Relaxed);
    }
}
