//! A change of a strategy or of the members does not wait for a member that is away. Its answer warns instead.

/// The guarantee that a change could not keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChangeWarning {
    /// The change applies, and some member may lack it or an earlier write.
    #[error(
        "quorum reads may be stale and miss an acknowledged write until every member has caught up"
    )]
    StaleReads,
    /// The change was made without a member, which has caught up since.
    #[error("a member was away, so quorum reads during the change may have been stale")]
    PastStaleReads,
    /// The new `acks` apply, and the home has not recorded their copies for the earlier writes.
    #[error(
        "earlier writes may lack the copies that `acks` asks for until the followers have caught up"
    )]
    FewCopies,
    /// The removed member was away, and may hold the only copy of a write.
    #[error(
        "the removed region was away, so quorum reads of tables with W=1 may be stale and miss its last writes"
    )]
    UnshippedWrites,
}
