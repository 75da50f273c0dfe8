//! This crate stores a region's journal, overlay, state and identity.
//!
//! ```text
//!  leader ─ stage ─▶ Overlay ─ group ─▶ Journal (append, one fdatasync) ─▶ publish ─▶ View
//!                       ▲                   │                                          │
//!                       └── Materializer ◀──┘ replay, shipping (LogReader)        every read
//! ```
//!
//! A change is durable once it is journaled and fdatasynced. All I/O goes through [`disk`], so tests can
//! substitute a simulated disk. redb's types stay inside this crate.

mod alarm;
mod amnesia;
pub mod applied_at;
pub mod backup;
mod catching_up;
pub mod disk;
mod error;
mod exhausted;
#[cfg(test)]
mod failing_disk;
#[cfg(test)]
mod hand_driven;
mod identity;
mod item_bytes;
pub mod journal;
mod key_range;
mod last_level;
mod layer;
mod log;
mod materializer;
mod outage;
mod overlay;
mod paused_links;
mod readers;
mod reauthored;
mod recent;
mod redb_backend;
mod removal;
mod room;
mod small_file;
mod state;
mod states;
mod store;
mod suspect;
mod versions;
mod view;
pub mod voter_record;
mod yielding;

pub use alarm::Alarm;
pub use amnesia::Amnesia;
pub use catching_up::CatchingUp;
pub use error::{StorageError, with_causes};
pub use exhausted::Exhausted;
pub use identity::Identity;
pub use key_range::KeyRange;
pub use last_level::LastLevel;
pub use log::{Found, LogReader, Retained, Run};
pub use materializer::{Installed, Materializer, SealedLayer};
pub use outage::mark_running;
pub use overlay::{Group, Overlay, Retired};
pub use paused_links::PausedLinks;
pub use reauthored::{Reauthored, ReauthoredWriter};
pub use redb_backend::{Gathering, RedbBackend};
pub use removal::Removal;
pub use room::{ROOM_SOUGHT_EVERY, Room, Shortage};
pub use state::Begun;
pub use states::{NotTaken, Repaired, States};
pub use store::{OverlayOptions, Store, StoreOptions};
pub use view::{ContestedItem, ListingLimits, OfferAnswered, RequestsBehind, StatesOfSpan, View};
pub use yielding::yield_to_others;
