//! Requests that each stay within their limits can exhaust a region's memory together: forty replies of 30 MB do.
//!
//! So all protocols reserve memory from one [`MemoryBudget`] before they take it. A request has one [`Account`],
//! which holds a [`Reservation`] for each [`Purpose`]. The budget only counts, and allocates nothing for its callers.
//!
//! A purpose needs a cap of its own only if a client decides how long the memory stays, as with an unread answer.
//! Otherwise a few slow clients would hold the total. Running work needs no cap, because it ends by itself.
//!
//! Work of unknown size runs in [`retry()`]. A cache keeps within its share of the memory with a [`ByteLru`].
//!
//! A [`Pool`] counts the other things that clients hold. A user gets only a share of a pool, and of a purpose.

mod admission;
mod budget;
mod byte_lru;
mod held_items;
mod meter;
mod pool;
mod reservation;
mod retry;
mod shares;
#[cfg(test)]
mod tests;

use core::time::Duration;

pub use self::budget::{MemoryBudget, Usage};
pub use self::byte_lru::ByteLru;
pub use self::held_items::{HeldItems, HeldItemsLimits, ItemsTooLarge};
pub use self::meter::Meter;
pub use self::pool::{Pool, PoolLimit, PoolPermit, PoolRefusal, ShareExhausted, UserId};
pub use self::reservation::{Account, NoMemory, Reservation};
pub use self::retry::retry;

/// Memory up to this size counts as part of its connection. Callers do not reserve it, so they take no lock.
pub const SMALL_BYTES: usize = 32 << 10;

/// The longest wait for the memory of a running request.
const WORK_WAIT_MAX: Duration = Duration::from_secs(10);
/// The longest wait for a buffer. Other clients decide when one becomes free.
const BUFFER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The use for which memory is reserved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The memory of a running request. It ends without its client, so others can wait for it.
    Work,
    /// The bodies of HTTP requests while they arrive.
    Arriving,
    /// The long bodies that may take minutes to arrive.
    Uploading,
    /// The buffers of connections whose bodies wait for their turn to arrive, or that have sent a long head.
    Queued,
    /// The small requests and answers that HTTP connections hold beyond their own shares.
    Connections,
    /// The HTTP answers that clients have not read.
    Unsent,
    /// The commands, replies and messages in the buffers of Redis clients.
    RedisBuffers,
    /// The rooms of editors. A room may stay for days, so only the cap limits it, and it never runs alone.
    Rooms,
    /// Memory that the region must hold, such as a peer's change. It leaves less to the other purposes.
    Retained,
}

impl Purpose {
    const COUNT: usize = Self::Retained as usize + 1;
    /// The purposes of a request whose end a client decides.
    const BUFFERS: [Self; 5] =
        [Self::Arriving, Self::Uploading, Self::Queued, Self::Unsent, Self::RedisBuffers];

    fn wait_max(self) -> Duration {
        if self == Self::Work { WORK_WAIT_MAX } else { BUFFER_WAIT_MAX }
    }
}
