//! `EXPIRE` and `ZADD` take the same four conditions. With `GT`, for example, a deadline or a score can only grow.

/// The options `NX`, `XX`, `GT` and `LT`. Each command words its own errors for those that contradict each other.
#[expect(clippy::struct_excessive_bools, reason = "a request can have any combination of the four")]
pub(super) struct UpdateConditions {
    pub(super) if_absent: bool,
    pub(super) if_present: bool,
    pub(super) if_greater: bool,
    pub(super) if_less: bool,
}

impl UpdateConditions {
    pub(super) fn compares(&self) -> bool {
        self.if_greater || self.if_less
    }

    /// Returns true if `new` may replace `old`.
    pub(super) fn allow_replacing<T: PartialOrd + Copy>(&self, old: T, new: T) -> bool {
        let is_too_small = self.if_greater && new <= old;
        let is_too_large = self.if_less && new >= old;
        !(self.if_absent || is_too_small || is_too_large)
    }
}
