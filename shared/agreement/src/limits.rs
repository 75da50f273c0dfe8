//! These limits bound the agreement's state and packets.

/// The most members and witnesses that one node tracks.
pub const REGIONS_MAX: usize = 160;

/// The longest catalog change.
pub const CHANGE_BYTES_MAX: usize = 128 << 10;

/// The longest packet.
pub const PACKET_BYTES_MAX: usize = 4 << 20;

/// The most agreed changes in a snapshot. Regions get older ones from each other's journals.
pub(crate) const RECENT_CHANGES_MAX: usize = 64;

/// The most bytes of agreed changes in a snapshot. The latest change is always kept.
pub(crate) const RECENT_BYTES_MAX: usize = 64 << 10;

/// A leader with this many uncommitted entries drops proposals.
pub(crate) const UNCOMMITTED_MAX: u64 = 8;

/// The most Raft messages in one packet.
pub(crate) const PACKET_MESSAGES_MAX: usize = 4;

/// True if the term fits in 32 bits and the index is far from overflow.
pub(crate) fn is_in_range(term: u64, index: u64) -> bool {
    term < u64::from(u32::MAX) && index < u64::MAX / 2
}
