//! Permits limit the concurrency of expensive reads. The wait for one is bounded, even if the client has
//! left.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::thread::available_parallelism;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tombolo_settings::MemoryShares;

use crate::error::SubmitError;

/// The most concurrent page reads of one kind.
const CONCURRENT_PAGES: usize = 8;

/// The longest wait for a permit.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// A semaphore with a timeout.
#[derive(Debug)]
pub struct ReadPermits {
    free: Arc<Semaphore>,
    wait: Duration,
}

impl ReadPermits {
    /// Creates `count` permits.
    pub fn new(count: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(count)), wait: WAIT_MAX }
    }

    /// Creates the permits for pages of one kind.
    pub fn for_pages(shares: MemoryShares) -> Self {
        Self::new(shares.pages.min(CONCURRENT_PAGES))
    }

    /// Waits for a permit. Fails with `overloaded` after the timeout.
    pub async fn acquire(&self) -> Result<OwnedSemaphorePermit, SubmitError> {
        match timeout(self.wait, Arc::clone(&self.free).acquire_owned()).await {
            Ok(permit) => permit.map_err(|_| SubmitError::Stopping),
            Err(_) => Err(SubmitError::Overloaded),
        }
    }
}

/// Permits for which each owner has one place in the queue. So its many calls wait behind each other.
#[derive(Debug)]
pub struct FairPermits {
    shared: ReadPermits,
    places: Mutex<BTreeMap<String, Weak<ReadPermits>>>,
}

impl FairPermits {
    /// Creates the permits for long work of filters. It may take half of the cores.
    pub fn for_filters(shares: MemoryShares) -> Self {
        // A simulated world must not depend on its machine.
        let cores =
            if super::is_simulated() { 1 } else { available_parallelism().map_or(1, usize::from) };
        let count = (cores / 2).clamp(1, CONCURRENT_PAGES).min(shares.pages);
        Self { shared: ReadPermits::new(count), places: Mutex::default() }
    }

    /// Waits for the owner's place, and then for a permit.
    pub async fn acquire(&self, owner: &str) -> Result<OwnedSemaphorePermit, SubmitError> {
        let place = self.place(owner);
        let _taken = place.acquire().await?;
        self.shared.acquire().await
    }

    fn place(&self, owner: &str) -> Arc<ReadPermits> {
        let mut places = self.places.lock();
        if let Some(place) = places.get(owner).and_then(Weak::upgrade) {
            return place;
        }
        places.retain(|_, place| place.strong_count() > 0);
        let place = Arc::new(ReadPermits::new(1));
        places.insert(owner.to_owned(), Arc::downgrade(&place));
        place
    }
}

/// Runs `work` on a blocking thread. The permit or reservation is held until it ends, even if the client leaves.
pub async fn run_blocking<T: Send + 'static>(
    permit: impl Send + 'static,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, SubmitError> {
    let done = super::blocking(move || {
        let _permit = permit;
        work()
    });
    done.await.map_err(|_| SubmitError::Stopping)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_call_without_a_permit_in_time_is_refused() {
        let permits = ReadPermits { wait: Duration::ZERO, ..ReadPermits::new(1) };
        let first = permits.acquire().await.unwrap();
        assert!(matches!(permits.acquire().await, Err(SubmitError::Overloaded)));
        drop(first);
        assert!(permits.acquire().await.is_ok());
    }

    #[tokio::test]
    async fn an_owner_with_many_calls_has_one_place_in_the_queue() {
        let permits = FairPermits { shared: ReadPermits::new(1), places: Mutex::default() };
        let served = Mutex::new(String::new());
        let call = async |owner: &str| {
            let _permit = permits.acquire(owner).await.unwrap();
            served.lock().push_str(owner);
            tokio::task::yield_now().await;
        };
        tokio::join!(call("a"), call("a"), call("a"), call("a"), call("b"));
        assert_eq!(*served.lock(), "aabaa");
        call("c").await;
        assert_eq!(permits.places.lock().len(), 1);
    }
}
