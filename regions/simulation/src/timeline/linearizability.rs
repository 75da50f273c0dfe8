//! The checker searches for an order of calls that a single register or counter could have answered.
//!
//! It tries orders with fewer unanswered writes first. It skips a state that it reached before with a subset
//! of those writes, so many of them cost little.
//!
//! Sources: "Testing and Verifying Concurrent Objects", Wing and Gong, 1993; "Testing for Linearizability",
//! Lowe, 2017.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tombolo_causality::CollectFew as _;

use super::{Anomaly, KeyAction, TimedCall, Value};

/// The bound of the search.
pub(super) const STATES_MAX: usize = 1_000_000;

/// Stands for all values that no call has seen. They are interchangeable.
const UNSEEN: Value = Some(u64::MAX);

/// Returns the value after `action`, or `None` if the action does not fit `value`.
fn after(value: Value, action: KeyAction) -> Option<Value> {
    match action {
        KeyAction::Read(found) => (value == found).then_some(value),
        KeyAction::Write(written) => Some(written),
        KeyAction::Swap(from, to) => (value == from).then_some(to),
        KeyAction::Mismatch(expected) => (value != expected).then_some(value),
        KeyAction::Increment => Some(Some(value.unwrap_or(0) + 1)),
    }
}

/// The key after some of the answered calls.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    /// The first call that waits for one of `open` to end.
    next: usize,
    /// The calls that may come next in the order.
    open: Vec<usize>,
    value: Value,
}

impl State {
    /// Opens the calls that need wait no longer. Returns the open call that ends first.
    fn advance(&mut self, answered: &[TimedCall]) -> Option<TimedCall> {
        while let Some(call) = answered.get(self.next)
            && !self.open.iter().any(|open| answered[*open].precedes(call))
        {
            self.open.push(self.next);
            self.next += 1;
        }
        self.open.iter().map(|open| answered[*open]).min_by_key(|call| call.ended_us)
    }
}

pub(super) fn check(calls: &[TimedCall], states_max: usize) -> Result<(), Anomaly> {
    let (answered, unanswered) = prepare(calls);
    let mut visited = BTreeMap::<State, Vec<BTreeSet<usize>>>::new();
    let mut queue = VecDeque::from([(State::default(), BTreeSet::new())]);
    let mut furthest = None::<TimedCall>;
    let mut states = 0;
    while let Some((mut state, used)) = queue.pop_front() {
        let Some(due) = state.advance(&answered) else { return Ok(()) };
        let ways = visited.entry(state.clone()).or_default();
        if ways.iter().any(|way| way.is_subset(&used)) {
            continue;
        }
        ways.push(used.clone());
        states += 1;
        if states + queue.len() > states_max {
            return Err(Anomaly::Undecided);
        }
        furthest = furthest.filter(|call| call.ended_us > due.ended_us).or(Some(due));
        let mut is_blocked = false;
        for (place, call) in state.open.iter().enumerate() {
            if let Some(value) = after(state.value, answered[*call].action) {
                let mut next = State { value, ..state.clone() };
                next.open.remove(place);
                queue.push_front((next, used.clone()));
            } else {
                is_blocked = true;
            }
        }
        // An increment passes the value that an unanswered swap needs, so that cannot wait.
        let is_due_swap = |call: &TimedCall| matches!(call.action, KeyAction::Swap(from, _) if from >= state.value);
        is_blocked |= state.open.iter().any(|call| answered[*call].action == KeyAction::Increment)
            && unanswered.iter().any(is_due_swap);
        // An unanswered write can wait until a call needs it. Of equal ones the first will do.
        let mut tried = Vec::new();
        for (nth, call) in unanswered.iter().enumerate().filter(|_| is_blocked) {
            if used.contains(&nth) || due.precedes(call) || tried.contains(&call.action) {
                continue;
            }
            tried.push(call.action);
            if let Some(value) = after(state.value, call.action) {
                let used = used.iter().copied().chain([nth]).collect();
                queue.push_back((State { value, ..state.clone() }, used));
            }
        }
    }
    Err(furthest.map_or(Anomaly::Undecided, Anomaly::Unexplained))
}

/// Returns the answered calls and the unanswered writes, each sorted by start time.
fn prepare(calls: &[TimedCall]) -> (Vec<TimedCall>, Vec<TimedCall>) {
    let seen = calls.iter().map(|call| match call.action {
        KeyAction::Read(value) | KeyAction::Swap(value, _) | KeyAction::Mismatch(value) => value,
        KeyAction::Write(_) | KeyAction::Increment => None,
    });
    let seen: BTreeSet<_> = seen.chain([None]).collect_few();
    let mut calls = calls.to_vec();
    let counts = |call: &TimedCall| call.action == KeyAction::Increment;
    calls.retain(|call| call.ended_us.is_some() || call.action.written().is_some() || counts(call));
    // An increment builds on a value that no call need have seen.
    let is_counter = calls.iter().any(counts);
    calls.sort_by_key(|call| call.began_us);
    for call in calls.iter_mut().filter(|call| call.ended_us.is_none() && !is_counter) {
        if let KeyAction::Write(value) | KeyAction::Swap(_, value) = &mut call.action
            && !seen.contains(value)
        {
            *value = UNSEEN;
        }
    }
    calls.into_iter().partition(|call| call.ended_us.is_some())
}
