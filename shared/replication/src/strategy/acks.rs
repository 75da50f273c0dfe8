//! An acknowledgement policy says how many followers must hold a write before the home answers.

mod asynchronous;
mod semi_sync;
mod synchronous;

pub use self::semi_sync::SemiSync;

/// The strategy interface of `acks`.
pub trait AckPolicy {
    /// Its name in a table's definition.
    fn name(&self) -> &'static str;

    /// The number of followers that a write waits for, when the home has `available` followers.
    fn followers(&self, available: usize) -> usize;

    /// Returns true if the policy promises that an acknowledged write outlives its home.
    fn survives_failover(&self) -> bool;
}

/// The policy that a table has chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// The home answers alone.
    Async,
    /// The home waits for some followers.
    SemiSync(SemiSync),
    /// The home waits for all followers.
    Sync,
}

impl Acks {
    /// The policy itself.
    pub fn policy(&self) -> &dyn AckPolicy {
        match self {
            Self::Async => &asynchronous::Asynchronous,
            Self::SemiSync(policy) => policy,
            Self::Sync => &synchronous::Synchronous,
        }
    }
}
