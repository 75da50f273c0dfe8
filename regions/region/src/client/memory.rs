//! A request of twenty bytes can read an item of eight megabytes, and its result outlives the call that has built it.
//!
//! So the client's context holds the reservations of its request and of its latest result, until the server has
//! counted the answer. A small request has neither.

use tombolo_actors::{RequestError, ReservedMemory};
use tombolo_memory::{Account, MemoryBudget, Meter, NoMemory, Purpose, Reservation, UserId, retry};

use super::{Client, ClientContext};

/// A forwarded request is held as the body, the operations and the message.
const FORWARDED_COPIES: usize = 3;

/// A request with more memory takes long to estimate.
const LONG_REQUEST_BYTES: usize = 1 << 20;

#[derive(Clone, Debug, Default)]
pub(super) struct ClientMemory {
    account: Option<Account>,
    request: Option<Meter>,
    result: Option<Meter>,
}

impl ClientMemory {
    /// Stops counting the request as work while a peer runs it. Otherwise two regions could wait for each other.
    pub(super) fn await_peer(&self, message_bytes: usize) {
        if let Some(request) = &self.request {
            request.reduce(Purpose::Arriving, FORWARDED_COPIES * message_bytes);
        }
    }

    /// Returns the reservations for a message to the leader, which keeps them if the client hangs up.
    pub(super) fn reserved(&self) -> ReservedMemory {
        ReservedMemory::new(self.account.clone(), [self.request.clone(), self.result.clone()])
    }

    /// Returns the size of both reservations.
    pub(super) fn bytes(&self) -> usize {
        self.request.iter().chain(&self.result).map(Meter::bytes).sum()
    }

    pub(super) fn request_bytes(&self) -> usize {
        self.request.as_ref().map_or(0, Meter::bytes)
    }

    pub(super) fn has_long_request(&self) -> bool {
        self.request_bytes() > LONG_REQUEST_BYTES
    }

    pub(super) fn release_result(&mut self) {
        self.result = None;
    }

    pub(super) fn hold_result(&mut self, reservation: Reservation) {
        self.result = Some(Meter::new(reservation));
    }
}

impl ClientContext {
    /// Returns the user for whose shares of the pools the client counts, if it is one.
    pub fn user(&self) -> Option<UserId> {
        let user = self.principal.as_ref().filter(|principal| principal.is_user())?;
        Some(user.id.as_str().into())
    }

    /// Returns the account on which all of this client's memory is reserved.
    pub fn account(&mut self, budget: &MemoryBudget) -> Account {
        self.memory.account.get_or_insert_with(|| budget.account()).clone().for_user(self.user())
    }

    /// Reserves this client's memory on `account` from now on.
    pub fn set_account(&mut self, account: Account) {
        self.memory.account = Some(account);
    }

    /// Keeps the reservation of the decoded request for as long as the context or the request's work lasts.
    pub fn hold_request(&mut self, reservation: Reservation) {
        self.memory.request = Some(Meter::new(reservation));
    }

    /// Returns the reservation of the decoded request, for work that may outlast the context.
    pub fn request_memory(&self) -> Option<Meter> {
        self.memory.request.clone()
    }

    /// Returns the meter of the result that is being built.
    pub fn meter(&mut self, budget: &MemoryBudget) -> Meter {
        let account = self.account(budget);
        self.memory.result.get_or_insert_with(|| account.meter()).clone()
    }

    /// Returns true if a failed read has lacked memory, and now has it. See [`Meter::make_room`].
    pub async fn make_room(&self, expected_bytes: usize) -> Result<bool, NoMemory> {
        let Some(meter) = &self.memory.result else { return Ok(false) };
        Box::pin(meter.make_room(expected_bytes)).await
    }
}

impl Client<'_> {
    /// Repeats `read` until it has had enough memory. It holds no view and no item while it waits.
    pub(super) async fn metered<T>(
        &mut self,
        expected_bytes: usize,
        read: impl AsyncFn(&mut Self) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        self.context.memory.release_result();
        retry(self, async |client| client.context.make_room(expected_bytes).await, read).await
    }

    /// See [`ClientContext::request_memory`].
    pub fn request_memory(&self) -> Option<Meter> {
        self.context.request_memory()
    }

    pub(super) fn meter(&mut self) -> Meter {
        self.context.meter(self.region.memory())
    }

    pub(super) fn account(&mut self) -> Account {
        self.context.account(self.region.memory())
    }
}
