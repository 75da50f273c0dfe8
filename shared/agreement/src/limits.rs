//! The bounds of the agreement.

/// Members and witnesses that one node keeps track of.
pub const REGIONS_MAX: usize = 160;

/// The longest catalog change.
pub const CHANGE_BYTES_MAX: usize = 128 << 10;

/// The longest packet.
pub const PACKET_BYTES_MAX: usize = 4 << 20;

/// Agreed changes that a snapshot keeps. Regions get older ones from each other's journals.
pub(crate) const RECENT_CHANGES_MAX: usize = 64;

/// The same in bytes. The latest change is always kept.
pub(crate) const RECENT_BYTES_MAX: usize = 64 << 10;

/// Uncommitted entries at which a leader drops proposals.
pub(crate) const UNCOMMITTED_MAX: u64 = 8;

/// Raft messages in one packet.
pub(crate) const PACKET_MESSAGES_MAX: usize = 4;

/// Terms fit 32 bits and indexes never overflow.
pub(crate) fn is_in_range(term: u64, index: u64) -> bool {
    term < u64::from(u32::MAX) && index < u64::MAX / 2
}
