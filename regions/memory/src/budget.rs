//! All threads of a region share one budget. A process with several regions has one for each.

use core::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::admission::{AccountId, Admission};
use crate::{Account, Purpose, Reservation};

/// The memory that a region's requests may hold together. Cloning shares it.
#[derive(Clone, Debug)]
pub struct MemoryBudget(Arc<SharedBudget>);

#[derive(Debug)]
struct SharedBudget {
    admission: Mutex<Admission>,
    accounts: AtomicU64,
    /// It wakes the requests that wait for their users' shares.
    share_freed: Notify,
}

/// The use of a budget, or of one purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The reserved memory. One large request can take it beyond the limit.
    pub bytes: usize,
    /// The limit.
    pub bytes_max: usize,
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self::unlimited()
    }
}

impl MemoryBudget {
    /// Creates a budget of `bytes_max` in total.
    pub fn new(bytes_max: usize) -> Self {
        let admission = Mutex::new(Admission::new(bytes_max));
        let accounts = AtomicU64::new(0);
        Self(Arc::new(SharedBudget { admission, accounts, share_freed: Notify::new() }))
    }

    /// Creates a budget that only counts.
    pub fn unlimited() -> Self {
        Self::new(usize::MAX)
    }

    /// Limits one purpose, so that slow or idle clients leave memory to the others.
    #[must_use]
    pub fn with_cap(self, purpose: Purpose, bytes: usize) -> Self {
        self.lock().set_cap(purpose, bytes);
        self
    }

    /// Gives each user `percent` of a purpose's cap, or else of the total. See [`crate::PoolLimit::new`].
    #[must_use]
    pub fn with_shares(self, purpose: Purpose, name: &'static str, percent: usize) -> Self {
        self.lock().set_shares(purpose, name, percent);
        self
    }

    /// Opens the account of one request, connection or room. It takes no lock.
    pub fn account(&self) -> Account {
        let id = AccountId(self.0.accounts.fetch_add(1, Ordering::Relaxed));
        Account { budget: self.clone(), id, user: None }
    }

    /// Counts memory that the region must hold, even beyond the total.
    pub fn charge(&self, bytes: usize) -> Reservation {
        self.account().charge(bytes)
    }

    /// Returns the use of `purpose`, with its cap or else the total as the limit.
    pub fn usage(&self, purpose: Purpose) -> Usage {
        self.lock().usage(purpose)
    }

    /// Returns the use of all purposes together.
    pub fn total(&self) -> Usage {
        self.lock().total()
    }

    /// Returns true if a request waits for memory.
    pub fn has_waiters(&self) -> bool {
        self.lock().has_waiters()
    }

    /// Returns the memory of the request that runs alone, or 0 if none does.
    pub fn overdraft_bytes(&self) -> usize {
        self.lock().overdraft_bytes()
    }

    /// Waits until a request runs alone.
    pub async fn overdrawn(&self) {
        let mut overdraft = self.lock().watch_overdraft();
        // The sender lives as long as the budget.
        overdraft.wait_for(|is_overdrawn| *is_overdrawn).await.ok();
    }

    pub(crate) fn share_freed(&self) -> &Notify {
        &self.0.share_freed
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Admission> {
        self.0.admission.lock()
    }
}
