//! The leader records when a write reaches each stage.

use std::time::Instant;

/// The times of one write's stages, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteTimes {
    /// The command entered the leader's mailbox.
    pub enqueued: Instant,
    /// The leader took it from the mailbox.
    pub dequeued: Instant,
    /// It was decided and staged.
    pub staged: Instant,
    /// It became durable and visible.
    pub durable: Instant,
}
