//! Memory can outlive its request: a blocking thread goes on when the client hangs up.
//!
//! So a reservation is a value that moves with its memory, and ends when it is dropped.

use core::cmp::Ordering;
use core::time::Duration;

use tokio::time::timeout;

use crate::admission::{AccountId, Demand, Ticket};
use crate::{MemoryBudget, Meter, Purpose};

/// The budget has no room for a reservation. A later attempt can succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("other requests hold the region's memory; try again")]
pub struct NoMemory;

/// The owner of reservations. A request must use only one, or it could wait for itself. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Account {
    pub(crate) budget: MemoryBudget,
    pub(crate) id: AccountId,
}

/// A part of the budget, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Reservation {
    account: Account,
    purpose: Purpose,
    bytes: usize,
}

/// A reservation's growth while it waits. A grant that races with the end of the wait is kept.
struct QueuedGrowth<'a> {
    reservation: &'a mut Reservation,
    ticket: Ticket,
    bytes: usize,
}

impl Account {
    /// Returns a reservation of nothing. It takes no lock.
    pub fn empty(&self, purpose: Purpose) -> Reservation {
        Reservation { account: self.clone(), purpose, bytes: 0 }
    }

    /// Returns a meter for work of unknown size.
    pub fn meter(&self) -> Meter {
        Meter::new(self.empty(Purpose::Work))
    }

    /// Counts memory that exists already, even beyond the total.
    pub fn charge(&self, bytes: usize) -> Reservation {
        let mut reservation = self.empty(Purpose::Retained);
        reservation.set(bytes);
        reservation
    }

    /// Reserves `bytes` without waiting.
    pub fn try_reserve(&self, purpose: Purpose, bytes: usize) -> Result<Reservation, NoMemory> {
        let mut reservation = self.empty(purpose);
        reservation.try_resize(bytes)?;
        Ok(reservation)
    }

    /// Reserves `bytes`, and waits a bounded time for its turn.
    pub async fn reserve(&self, purpose: Purpose, bytes: usize) -> Result<Reservation, NoMemory> {
        let mut reservation = self.empty(purpose);
        reservation.resize(bytes).await?;
        Ok(reservation)
    }
}

impl Reservation {
    /// Returns the reserved size.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the owner, for further reservations of the same request.
    pub fn account(&self) -> &Account {
        &self.account
    }

    /// Changes the size without waiting. Only growth can fail, and then nothing changes.
    pub fn try_resize(&mut self, bytes: usize) -> Result<(), NoMemory> {
        if bytes <= self.bytes {
            self.set(bytes);
        } else if self.account.budget.lock().try_add(self.demand(bytes - self.bytes)) {
            self.bytes = bytes;
        } else {
            return Err(NoMemory);
        }
        Ok(())
    }

    /// Changes the size, and waits a bounded time for its turn to grow.
    pub async fn resize(&mut self, bytes: usize) -> Result<(), NoMemory> {
        self.resize_within(bytes, self.purpose.wait_max()).await
    }

    /// Changes the size, and waits up to `wait` for its turn to grow. It is safe to cancel.
    pub async fn resize_within(&mut self, bytes: usize, wait: Duration) -> Result<(), NoMemory> {
        if self.try_resize(bytes).is_err() && !wait.is_zero() {
            let demand = self.demand(bytes - self.bytes);
            let (ticket, granted) = self.account.budget.lock().enqueue(demand);
            let _growth = QueuedGrowth { reservation: self, ticket, bytes };
            // The box keeps the timer out of the futures of requests that never wait.
            Box::pin(timeout(wait, granted)).await.ok();
        }
        if self.bytes == bytes { Ok(()) } else { Err(NoMemory) }
    }

    /// Changes the size, even beyond every limit. It is for shrinking, and for memory that must be held.
    pub fn set(&mut self, bytes: usize) {
        match bytes.cmp(&self.bytes) {
            Ordering::Less => self.account.budget.lock().release(self.demand(self.bytes - bytes)),
            Ordering::Greater => self.account.budget.lock().add(self.demand(bytes - self.bytes)),
            Ordering::Equal => {}
        }
        self.bytes = bytes;
    }

    /// Gives the memory another purpose, if the cap of that purpose allows it.
    pub fn try_convert(&mut self, purpose: Purpose) -> Result<(), NoMemory> {
        let held = self.demand(self.bytes);
        if self.bytes > 0 && purpose != self.purpose {
            let mut admission = self.account.budget.lock();
            if !admission.passes_cap(Demand { purpose, ..held }) {
                return Err(NoMemory);
            }
            admission.add(Demand { purpose, ..held });
            admission.release(held);
        }
        self.purpose = purpose;
        Ok(())
    }

    /// Gives the memory another purpose, even beyond the cap of that purpose.
    pub fn convert(&mut self, purpose: Purpose) {
        let held = self.demand(self.bytes);
        if self.bytes > 0 {
            let mut admission = self.account.budget.lock();
            admission.add(Demand { purpose, ..held });
            admission.release(held);
        }
        self.purpose = purpose;
    }

    fn demand(&self, bytes: usize) -> Demand {
        Demand { account: self.account.id, purpose: self.purpose, bytes }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl Drop for QueuedGrowth<'_> {
    fn drop(&mut self) {
        if !self.reservation.account.budget.lock().withdraw(self.ticket) {
            self.reservation.bytes = self.bytes;
        }
    }
}
