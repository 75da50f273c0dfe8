//! A region judges deadlines by its own clock, or by its peers' if they dispute it.

use tombolo_datatypes::ItemState;

use super::Region;
use crate::host::clock::ms;

impl Region {
    /// Returns the time up to which deadlines have passed, in ms since 1970.
    pub fn expiry_ms(&self) -> u64 {
        self.0.views.load().catalog().expiry_ms(self.clock_ms())
    }

    /// Returns [`Self::expiry_ms`] if `state` has a deadline. Other items need no clock, and get 0.
    pub fn expiry_ms_for(&self, state: &ItemState) -> u64 {
        if state.may_expire() { self.expiry_ms() } else { 0 }
    }

    pub(super) fn clock_ms(&self) -> u64 {
        let links = &self.0.links;
        links.clocks().undisputed_ms(links.own(), ms(self.settings().leader.clock_skew_max))
    }
}
