//! Commands that ran here have named their own events. Any other write is named by its effect: one of another region,
//! of REST, of a repair or of a rollback.

use std::sync::Arc;

use tombolo_datatypes::KeyEffect;
use tombolo_keyspace::EventClass;
use tombolo_redis_executor::CommandEvents;
use tombolo_region::AtomicTransitions;
use tombolo_replication::ItemKey;

/// The writes of one step, without their states.
#[derive(Debug)]
pub(super) struct NamedStep {
    pub(super) writes: Vec<NamedWrite>,
    pub(super) commands: Option<Arc<CommandEvents>>,
}

#[derive(Debug)]
pub(super) struct NamedWrite {
    pub(super) item: ItemKey,
    pub(super) effect: KeyEffect,
    /// True if the key had expired for the author, who has begun it anew.
    pub(super) follows_expiry: bool,
    names: Vec<&'static str>,
}

impl NamedStep {
    /// Compares the states. It visits their elements only if `needs_names`.
    pub(super) fn of(step: AtomicTransitions, needs_names: bool) -> Self {
        let commands =
            step.annotation.and_then(|annotation| annotation.downcast::<CommandEvents>().ok());
        let written_ms = commands.as_ref().map_or(step.written_ms, |commands| commands.now_ms);
        let mut writes = Vec::with_capacity(step.transitions.len());
        for transition in step.transitions {
            let effect = transition.effect();
            let old = effect.old_deadline();
            let follows_expiry =
                old.is_some_and(|at_ms| at_ms <= written_ms) && old != effect.new_deadline();
            let names = if !needs_names || commands.is_some() {
                Vec::new()
            } else if follows_expiry {
                transition.names_if_new()
            } else {
                transition.names()
            };
            writes.push(NamedWrite { item: transition.item, effect, follows_expiry, names });
        }
        Self { writes, commands }
    }
}

impl NamedWrite {
    /// Returns the events of its effect. `has_expired` tells that listeners know the earlier key as expired.
    pub(super) fn events(&self, has_expired: bool) -> Vec<(EventClass, &'static str)> {
        let before = self.effect.before.filter(|_| !has_expired);
        let Some(after) = self.effect.after else {
            return match before {
                None => Vec::new(),
                Some(_) if self.effect.is_evicted => vec![(EventClass::Evicted, "evicted")],
                Some(_) => vec![(EventClass::Generic, "del")],
            };
        };
        let mut events = Vec::new();
        if before.is_none() {
            events.push((EventClass::New, "new"));
        }
        events.extend(self.names.iter().map(|name| (after.kind.into(), *name)));
        if after.deadline != before.and_then(|key| key.deadline) {
            if after.deadline.is_some() {
                events.push((EventClass::Generic, "expire"));
            } else if self.names != ["set"] {
                events.push((EventClass::Generic, "persist"));
            }
        }
        events
    }
}
