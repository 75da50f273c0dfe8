//! The process of a region. It joins the region to its engines and listeners, and to the machine's signals,
//! memory and logs. It also saves the region's data: in [`backups`], and as an export of [`unshipped`] writes.
//!
//! It is apart from the command line, which `--release` leaves unoptimized.

pub mod backups;
mod disk;
mod erasure;
pub mod logging;
mod memory;
pub mod open_files;
mod pages;
mod reload;
mod serve;
mod signals;
mod source;
mod systemd;
pub mod unshipped;

pub use self::memory::fit_command_memory;
pub use self::pages::PageRegion;
pub use self::serve::{READY, ServeOptions, run, url};
pub use self::signals::Signals;
pub use self::source::load_settings;

/// Serving threads allocate values and writing threads free them. This allocator handles that well.
///
/// Every allocation passes through code of the crate that declares it, so that crate must be optimized.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
