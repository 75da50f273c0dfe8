//! A region judges deadlines by its own clock, or by its peers' if they dispute it.

use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_storage::View;

use super::Region;
use crate::error::RequestError;

impl Region {
    /// Returns the time up to which deadlines have passed, in ms since 1970.
    pub fn expiry_ms(&self) -> u64 {
        self.0.views.load().catalog().expiry_ms(self.clock_ms())
    }

    /// Returns [`Self::expiry_ms`] if `state` has a deadline. Other items need no clock, and get 0.
    pub(crate) fn expiry_ms_for(&self, state: &ItemState) -> u64 {
        if state.may_expire() { self.expiry_ms() } else { 0 }
    }

    /// Returns the current view, and the time up to which deadlines have passed as of that view. Fails if a state
    /// transfer may have left the view incomplete.
    pub fn timed_view(&self) -> Result<(Arc<View>, u64), RequestError> {
        let clock_ms = self.0.home_clock.view_ms();
        let view = self.feed_view()?;
        let expiry_ms = view.catalog().expiry_ms(clock_ms);
        Ok((view, expiry_ms))
    }

    pub(super) fn clock_ms(&self) -> u64 {
        self.0.links.undisputed_ms(self.settings().leader.clock_skew_max)
    }
}
