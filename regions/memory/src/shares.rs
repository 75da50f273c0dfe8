//! A user's share of the memory for bodies may be 2 MiB, and one body may have 64 MiB.
//!
//! So the budget applies the [rule of a pool](PoolLimit) only to what the user's *other* accounts hold. A user who
//! holds nothing can send or receive one request of any size.

use crate::pool::Holdings;
use crate::{PoolLimit, ShareExhausted, UserId};

/// The users' shares of one purpose.
#[derive(Debug)]
pub(crate) struct PurposeShares {
    limit: PoolLimit,
    /// The bytes that each user holds or waits for. Waiting bytes count, so that no user can fill the queue.
    pub(crate) holdings: Holdings,
}

impl PurposeShares {
    pub(crate) fn new(limit: PoolLimit) -> Self {
        Self { limit, holdings: Holdings::default() }
    }

    /// Judges `more_bytes` for an account of `user`. It holds `own_bytes` of the purpose's `used_bytes`.
    pub(crate) fn check(
        &self,
        user: &UserId,
        more_bytes: usize,
        own_bytes: usize,
        used_bytes: usize,
    ) -> Result<(), ShareExhausted> {
        let held_bytes = self.holdings.of(user);
        let used_bytes = used_bytes.max(held_bytes).saturating_add(more_bytes);
        // The account counts as one byte.
        self.limit.check_share(used_bytes, held_bytes.saturating_sub(own_bytes) + 1)
    }
}
