//! Encoders and decoders enforce the same limits on counts.
//!
//! Callers bound the bytes of external input, through the limits that they pass to
//! [`FrameHeader::decode`](crate::FrameHeader::decode) and [`BatchFrame::unpack`](crate::BatchFrame::unpack).

use tombolo_datatypes::Delta;
use tombolo_replication::{Change, Streams};

/// The most replicas in one encoding, such as a vector's entries or a region's streams.
pub const STREAMS_MAX: usize = Streams::REPLICAS_MAX;

/// The most items in a request or an announcement, or tables in a stub.
pub const ITEMS_MAX: usize = Change::ITEMS_MAX;

/// The most dots that a delta replaces per item or set element.
pub const REPLACED_MAX: usize = Delta::REPLACED_MAX;

/// The most versions in a condition.
pub const VERSIONS_MAX: usize = 16;

/// The most peers in a heartbeat.
pub const HOLDERS_MAX: usize = 64;

/// The most headers in a forwarded request or response.
pub const HEADERS_MAX: usize = 64;

/// The most items that one frame lists or offers.
pub const LISTED_MAX: usize = 1024;

/// The largest payload of a frame that travels in [parts](crate::FramePart). It bounds an item that regions can
/// transfer or repair, and a forwarded answer.
pub const SPLIT_BYTES_MAX: usize = 512 << 20;

/// A journal frame takes no joined item beyond this size. That leaves room for a group of changes below the
/// journal's own limit, at which the region would stop.
pub const JOINED_BYTES_MAX: usize = 640 << 20;
