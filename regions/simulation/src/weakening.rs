//! A weakening tests the checks of the strategies workload.

/// The workload asks for less than its checks demand. The checks must notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weakening {
    /// `eventual` reads take the place of `strong` ones.
    EventualReads,
    /// An `async` table fails over as if it were `semi_sync`.
    AsyncFailover,
    /// W + R = N.
    SmallQuorums,
    /// A quorum write does not read its item first.
    UnorderedWrites,
    /// Claims lack `scope=global`.
    LocalClaims,
}
