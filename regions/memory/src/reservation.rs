//! Memory can outlive its request: a blocking thread goes on when the client hangs up.
//!
//! So a reservation is a value that moves with its memory, and ends when it is dropped.

use core::cmp::Ordering;
use core::time::Duration;

use tokio::time::{Instant, timeout, timeout_at};

use crate::admission::{AccountId, Admission, Demand, Ticket};
use crate::{MemoryBudget, Meter, Purpose, ShareExhausted, UserId};

/// The budget has no room for a reservation. A later attempt can succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoMemory {
    /// Other requests hold the memory.
    #[error("other requests hold the region's memory; try again")]
    Full,
    /// The user's other requests hold its share.
    #[error(transparent)]
    Share(#[from] ShareExhausted),
}

/// The owner of reservations. A request must use only one, or it could wait for itself. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Account {
    pub(crate) budget: MemoryBudget,
    pub(crate) id: AccountId,
    pub(crate) user: Option<UserId>,
}

/// A part of the budget, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Reservation {
    account: Account,
    purpose: Purpose,
    bytes: usize,
    /// The bytes that count for the account's user. They include those that it waits for.
    user_bytes: usize,
}

/// A reservation's growth while it waits. A grant that races with the end of the wait is kept.
struct QueuedGrowth<'a> {
    reservation: &'a mut Reservation,
    ticket: Ticket,
    bytes: usize,
}

impl Account {
    /// Returns the same account, whose new reservations count for the share of `user`.
    #[must_use]
    pub fn for_user(self, user: Option<UserId>) -> Self {
        Self { user, ..self }
    }

    /// Returns a reservation of nothing. It takes no lock.
    pub fn empty(&self, purpose: Purpose) -> Reservation {
        Reservation { account: self.clone(), purpose, bytes: 0, user_bytes: 0 }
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

    /// Counts the reservation for another user from now on, even beyond that user's share.
    pub fn set_user(&mut self, user: Option<UserId>) {
        if user != self.account.user {
            self.count_for_user(0);
            self.account.user = user;
            self.count_for_user(self.bytes);
        }
    }

    /// Fails if its user's share has no room for `more_bytes`. It serves a caller that then uses [`Self::set`].
    pub fn check_share(&self, more_bytes: usize) -> Result<(), ShareExhausted> {
        self.judge_share(&self.account.budget.lock(), self.demand(more_bytes))
    }

    /// Changes the size without waiting. Only growth can fail, and then nothing changes.
    pub fn try_resize(&mut self, bytes: usize) -> Result<(), NoMemory> {
        if bytes <= self.bytes {
            self.set(bytes);
            return Ok(());
        }
        let demand = self.demand(bytes - self.bytes);
        let mut admission = self.account.budget.lock();
        self.judge_share(&admission, demand)?;
        if !admission.try_add(demand) {
            return Err(NoMemory::Full);
        }
        drop(admission);
        self.bytes = bytes;
        self.count_for_user(bytes);
        Ok(())
    }

    /// Changes the size, and waits a bounded time for its turn to grow. It does not wait for its user's share.
    pub async fn resize(&mut self, bytes: usize) -> Result<(), NoMemory> {
        match self.try_resize(bytes) {
            Err(NoMemory::Full) => self.queue(bytes, self.purpose.wait_max()).await,
            result => result,
        }
    }

    /// Changes the size, and waits up to `wait` for its user's share and for its turn to grow. It is safe to cancel.
    ///
    /// It serves streams and sockets, which a refusal would end.
    pub async fn resize_within(&mut self, bytes: usize, wait: Duration) -> Result<(), NoMemory> {
        match self.try_resize(bytes) {
            result if wait.is_zero() => result,
            Ok(()) => Ok(()),
            Err(NoMemory::Full) => self.queue(bytes, wait).await,
            Err(NoMemory::Share(_)) => Box::pin(self.await_share(bytes, wait)).await,
        }
    }

    /// Waits outside the queue, so that no other user waits behind it.
    async fn await_share(&mut self, bytes: usize, wait: Duration) -> Result<(), NoMemory> {
        let deadline = Instant::now() + wait;
        let budget = self.account.budget.clone();
        loop {
            let freed = budget.share_freed().notified();
            match self.try_resize(bytes) {
                Err(NoMemory::Share(_)) if Instant::now() < deadline => {
                    timeout_at(deadline, freed).await.ok();
                }
                Err(NoMemory::Full) => {
                    let rest = deadline.saturating_duration_since(Instant::now());
                    return self.queue(bytes, rest).await;
                }
                result => return result,
            }
        }
    }

    async fn queue(&mut self, bytes: usize, wait: Duration) -> Result<(), NoMemory> {
        self.count_for_user(bytes);
        let demand = self.demand(bytes - self.bytes);
        let (ticket, granted) = self.account.budget.lock().enqueue(demand);
        let growth = QueuedGrowth { reservation: self, ticket, bytes };
        // The box keeps the timer out of the futures of requests that never wait.
        Box::pin(timeout(wait, granted)).await.ok();
        drop(growth);
        if self.bytes == bytes { Ok(()) } else { Err(NoMemory::Full) }
    }

    /// Changes the size, even beyond every limit. It is for shrinking, and for memory that must be held.
    pub fn set(&mut self, bytes: usize) {
        match bytes.cmp(&self.bytes) {
            Ordering::Less => self.account.budget.lock().release(self.demand(self.bytes - bytes)),
            Ordering::Greater => self.account.budget.lock().add(self.demand(bytes - self.bytes)),
            Ordering::Equal => return,
        }
        self.bytes = bytes;
        self.count_for_user(bytes);
    }

    /// Gives the memory another purpose, if the cap of that purpose and the user's share allow it.
    pub fn try_convert(&mut self, purpose: Purpose) -> Result<(), NoMemory> {
        let held = self.demand(self.bytes);
        if self.bytes > 0 && purpose != self.purpose {
            let mut admission = self.account.budget.lock();
            self.judge_share(&admission, Demand { purpose, ..held })?;
            if !admission.passes_cap(Demand { purpose, ..held }) {
                return Err(NoMemory::Full);
            }
            admission.add(Demand { purpose, ..held });
            admission.release(held);
        }
        self.set_purpose(purpose);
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
        self.set_purpose(purpose);
    }

    fn set_purpose(&mut self, purpose: Purpose) {
        if purpose != self.purpose {
            self.count_for_user(0);
            self.purpose = purpose;
            self.count_for_user(self.bytes);
        }
    }

    fn judge_share(&self, admission: &Admission, demand: Demand) -> Result<(), ShareExhausted> {
        self.account.user.as_ref().map_or(Ok(()), |user| admission.check_share(user, demand))
    }

    fn count_for_user(&mut self, bytes: usize) {
        let Account { budget, user: Some(user), .. } = &self.account else { return };
        let before = core::mem::replace(&mut self.user_bytes, bytes);
        if bytes != before {
            budget.lock().count_for(user, self.purpose, before, bytes);
        }
        if bytes < before {
            budget.share_freed().notify_waiters();
        }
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
        self.reservation.count_for_user(self.reservation.bytes);
    }
}
