//! A page of items learns its size only while it is read, on a thread that must not wait for memory.
//!
//! So the reader asks a meter before each item. If the budget has no room, the attempt fails and frees what it has.
//! [`Meter::retry`] then waits for the missing memory, and makes another attempt.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::{Account, NoMemory, Purpose, Reservation, retry};

/// A meter grows in steps of this size. The first step needs no reservation.
const STEP_BYTES: usize = 128 << 10;

/// A reservation that grows with its work. Clones share it, and it ends with the last of them.
#[derive(Clone, Debug)]
pub struct Meter(Arc<Mutex<MeterState>>);

#[derive(Debug)]
struct MeterState {
    reservation: Reservation,
    used_bytes: usize,
    /// The size that the budget has refused.
    refused_bytes: Option<usize>,
}

impl Meter {
    /// Creates a meter that begins with `reservation`.
    pub fn new(reservation: Reservation) -> Self {
        Self(Arc::new(Mutex::new(MeterState { reservation, used_bytes: 0, refused_bytes: None })))
    }

    /// Returns the reserved size.
    pub fn bytes(&self) -> usize {
        self.0.lock().reservation.bytes()
    }

    /// Returns the owner of the reservation.
    pub fn account(&self) -> Account {
        self.0.lock().reservation.account().clone()
    }

    /// Reserves room for `bytes` that are freed again before the next call.
    pub fn fit(&self, bytes: usize) -> Result<(), NoMemory> {
        self.0.lock().fit(bytes)
    }

    /// Reserves `bytes` that stay until the attempt ends.
    pub fn add(&self, bytes: usize) -> Result<(), NoMemory> {
        let mut state = self.0.lock();
        state.fit(bytes)?;
        state.used_bytes += bytes;
        Ok(())
    }

    /// Repeats `attempt`, which reserves on this meter, until it has had enough memory. See [`retry()`].
    pub async fn retry<T, E: From<NoMemory>>(
        &self,
        attempt: impl AsyncFn() -> Result<T, E>,
    ) -> Result<T, E> {
        retry(&mut (), async |()| self.make_room(0).await, async |()| attempt().await).await
    }

    /// Waits for the memory that the last attempt has lacked, and at least for `expected_bytes`.
    ///
    /// Returns false if it has lacked none. The reservation doubles each time, so there are few attempts.
    pub async fn make_room(&self, expected_bytes: usize) -> Result<bool, NoMemory> {
        let bytes = {
            let mut state = self.0.lock();
            let Some(refused_bytes) = state.refused_bytes.take() else { return Ok(false) };
            let doubled_bytes = 2 * state.reservation.bytes();
            state.used_bytes = 0;
            state.reservation.set(0);
            refused_bytes.max(doubled_bytes).max(expected_bytes)
        };
        let reservation = self.account().reserve(Purpose::Work, bytes).await?;
        self.0.lock().reservation = reservation;
        Ok(true)
    }

    /// Shrinks the reservation to `bytes` at most, and gives it another purpose.
    pub fn reduce(&self, purpose: Purpose, bytes: usize) {
        let reservation = &mut self.0.lock().reservation;
        reservation.set(bytes.min(reservation.bytes()));
        reservation.convert(purpose);
    }
}

impl MeterState {
    fn fit(&mut self, bytes: usize) -> Result<(), NoMemory> {
        let needed = self.used_bytes + bytes;
        if needed <= self.reservation.bytes().max(STEP_BYTES) {
            return Ok(());
        }
        let needed = needed.next_multiple_of(STEP_BYTES);
        self.reservation.try_resize(needed).inspect_err(|_| self.refused_bytes = Some(needed))
    }
}
