//! A timeline holds the calls on one key with their real times. Its checks need no versions and no clocks
//! of the store, so simulated worlds and real processes share them.

mod linearizability;
#[cfg(test)]
mod tests;

/// The value of a key; `None` if it is absent. Each put writes a number of its own.
pub type Value = Option<u64>;

/// The meaning of a call. Requests that were refused without a look at the key are left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyAction {
    /// A read returned this value.
    Read(Value),
    /// A put or a delete.
    Write(Value),
    /// A compare-and-set from the first value to the second. It creates the key if the first is `None`.
    Swap(Value, Value),
    /// A compare-and-set did not find this value.
    Mismatch(Value),
    /// An increment by one.
    Increment,
}

impl KeyAction {
    fn written(self) -> Option<Value> {
        match self {
            Self::Write(value) | Self::Swap(_, value) => Some(value),
            Self::Read(_) | Self::Mismatch(_) | Self::Increment => None,
        }
    }
}

/// One call of one client, with all its repetitions under an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimedCall {
    /// Its meaning.
    pub action: KeyAction,
    /// The time at which it was sent.
    pub began_us: u64,
    /// The time of its answer. A write without one may take effect at any later time, or never.
    pub ended_us: Option<u64>,
}

impl TimedCall {
    fn precedes(&self, other: &Self) -> bool {
        self.ended_us.is_some_and(|ended_us| ended_us < other.began_us)
    }
}

/// The reason why a timeline fails a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Anomaly {
    /// The promise does not allow this call.
    #[error("no valid order of calls explains {0:?}")]
    Unexplained(TimedCall),
    /// The search has reached its bound, so nothing is proved.
    #[error("too many calls overlap to search all their orders")]
    Undecided,
}

/// The calls on one key, which is absent at first.
#[derive(Clone, Debug, Default)]
pub struct KeyTimeline(pub Vec<TimedCall>);

impl KeyTimeline {
    /// Checks that one order of all calls respects real time and explains every answer.
    pub fn check_linearizable(&self) -> Result<(), Anomaly> {
        linearizability::check(&self.0, linearizability::STATES_MAX)
    }

    /// Checks that no read returns a value that an acknowledged later write had replaced.
    pub fn check_regular(&self) -> Result<(), Anomaly> {
        let writes = || self.0.iter().filter(|call| call.action.written().is_some());
        self.check_each(|read| {
            let KeyAction::Read(value) = read.action else { return true };
            let before = || writes().filter(|write| write.precedes(read));
            let may_win = |write: &TimedCall| {
                write.action.written() == Some(value)
                    && !read.precedes(write)
                    && !before().any(|later| write.precedes(later))
            };
            writes().any(may_win) || value.is_none() && before().next().is_none()
        })
    }

    /// Checks that a read counts all increments acknowledged before it, and none sent after it.
    pub fn check_counted(&self) -> Result<(), Anomaly> {
        let increments = || self.0.iter().filter(|call| call.action == KeyAction::Increment);
        self.check_each(|read| {
            let KeyAction::Read(value) = read.action else { return true };
            let min = increments().filter(|call| call.precedes(read)).count() as u64;
            let max = increments().filter(|call| !read.precedes(call)).count() as u64;
            (min..=max).contains(&value.unwrap_or(0))
        })
    }

    /// Checks that `read`, which is not among the calls, counts all increments acknowledged before it.
    pub fn check_not_behind(&self, read: &TimedCall) -> Result<(), Anomaly> {
        let counts =
            |call: &&TimedCall| matches!(call.action, KeyAction::Increment | KeyAction::Swap(..));
        let min = self.0.iter().filter(counts).filter(|call| call.precedes(read)).count() as u64;
        match read.action {
            KeyAction::Read(value) if value.unwrap_or(0) < min => Err(Anomaly::Unexplained(*read)),
            _ => Ok(()),
        }
    }

    /// Checks that at most one claim is granted, that it wins, and that only a claim refuses another.
    ///
    /// A refusal settles the key too: all later reads find one value, and no other claim is granted.
    pub fn check_claimed_once(&self) -> Result<(), Anomaly> {
        let claims = || self.0.iter().filter(|call| call.action.written().is_some());
        let granted = || claims().filter(|claim| claim.ended_us.is_some());
        let refusals =
            || self.0.iter().filter(|call| matches!(call.action, KeyAction::Mismatch(_)));
        let follows_refusal = |call: &TimedCall| refusals().any(|refusal| refusal.precedes(call));
        let kept = self.0.iter().find_map(|call| match call.action {
            KeyAction::Read(value) if follows_refusal(call) => value,
            _ => None,
        });
        self.check_each(|call| match call.action {
            KeyAction::Read(value) if follows_refusal(call) => {
                value.is_some()
                    && value == kept
                    && granted().all(|claim| claim.action.written() == Some(value))
            }
            KeyAction::Read(value) => granted()
                .all(|claim| !claim.precedes(call) || claim.action.written() == Some(value)),
            KeyAction::Mismatch(_) => claims().any(|claim| !call.precedes(claim)),
            action => call.ended_us.is_none() || granted().all(|claim| claim.action == action),
        })
    }

    fn check_each(&self, is_explained: impl Fn(&TimedCall) -> bool) -> Result<(), Anomaly> {
        let unexplained = self.0.iter().find(|call| !is_explained(call));
        unexplained.map_or(Ok(()), |call| Err(Anomaly::Unexplained(*call)))
    }
}
