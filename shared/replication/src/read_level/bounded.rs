//! `bounded` misses no write that any region acknowledged longer ago than the bound. For a table with a
//! home, only the home acknowledges writes.

use super::ReadLevel;

const STALENESS_MS_DEFAULT: u64 = 5_000;

pub(super) struct Bounded;

impl ReadLevel for Bounded {
    fn staleness_ms_max(&self) -> Option<u64> {
        Some(STALENESS_MS_DEFAULT)
    }
}
