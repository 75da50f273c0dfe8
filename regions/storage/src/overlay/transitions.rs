//! A client's cache must learn of every write to an item: by a change, a repair or a rollback. The journal does not
//! tell whether a write has won, nor which deadline it has replaced.
//!
//! So while somebody listens, the overlay records each item's state before and after a write. The listener gets them
//! in order once they are visible. It sees keys and effects, and no value.

use core::any::Any;
use core::fmt::Debug;
use core::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use tombolo_datatypes::{ItemState, KeyEffect};
use tombolo_replication::{Catalog, ItemKey};

use super::Overlay;
use crate::StorageError;

/// The memory of a transition beside its key and its values.
const TRANSITION_BYTES: usize = 768;

/// A message from the author of a change to the listener. It is neither stored nor replicated.
pub type ChangeAnnotation = Arc<dyn Any + Send + Sync>;

/// One write to an item.
#[derive(Debug)]
pub struct Transition {
    /// The item.
    pub item: ItemKey,
    before: Option<Arc<ItemState>>,
    after: Arc<ItemState>,
}

/// The writes of one change, or one write of a repair or a rollback.
#[derive(Debug, Default)]
pub struct AtomicTransitions {
    /// The writes, to distinct items.
    pub transitions: Vec<Transition>,
    /// The time of the change by its author's clock, in ms since 1970, or 0 without a change.
    pub written_ms: u64,
    /// The author's annotation, if this region has made the change.
    pub annotation: Option<ChangeAnnotation>,
}

/// The transitions of one group.
#[derive(Debug, Default)]
pub struct GroupTransitions {
    /// Its steps, in order.
    pub steps: Vec<AtomicTransitions>,
    /// True if other items may have changed too: before the listener began, or by a state transfer.
    pub is_incomplete: bool,
}

/// Learns of each group on the leader's thread, so it must return at once.
pub trait TransitionListener: Debug + Send + Sync {
    /// The group is visible with `catalog`, and its writers have no answer yet.
    fn published(&self, group: GroupTransitions, catalog: &Arc<Catalog>);
}

/// The place of a region's listener.
#[derive(Debug, Default)]
pub struct TransitionSlot {
    listener: OnceLock<Weak<dyn TransitionListener>>,
    is_listening: AtomicBool,
}

/// The overlay's part of the recording.
#[derive(Debug, Default)]
pub(super) struct TransitionRecorder {
    slot: Arc<TransitionSlot>,
    annotation: Option<ChangeAnnotation>,
    step: Vec<Transition>,
    pub(super) group: GroupTransitions,
}

impl Transition {
    /// Returns its effect on the item as a whole.
    pub fn effect(&self) -> KeyEffect {
        KeyEffect::between(self.before.as_deref(), &self.after)
    }

    /// Names its writes to the value.
    pub fn names(&self) -> Vec<&'static str> {
        KeyEffect::names(self.before.as_deref(), &self.after)
    }

    /// Names the writes that would create the new value.
    pub fn names_if_new(&self) -> Vec<&'static str> {
        KeyEffect::names(None, &self.after)
    }

    /// Returns the memory of both states. It bounds the work of naming and of dropping them.
    pub fn state_bytes(&self) -> usize {
        self.before.iter().chain([&self.after]).map(|state| state.footprint().bytes).sum()
    }

    /// Estimates the memory that it keeps from being freed.
    pub fn held_bytes(&self) -> usize {
        let replaced = self.before.as_ref().map_or(0, |before| {
            let before = before.footprint();
            before.bytes - before.shared_bytes.min(self.after.footprint().shared_bytes)
        });
        TRANSITION_BYTES + self.item.key.as_str().len() + replaced
    }
}

impl TransitionSlot {
    /// Sets the listener, as a weak reference. Only the first call has an effect.
    pub fn set_listener(&self, listener: &Arc<dyn TransitionListener>) {
        self.listener.get_or_init(|| Arc::downgrade(listener));
    }

    /// Begins or ends the recording. Once it has begun, the listener gets every group that a new view lacks.
    pub fn set_listening(&self, is_listening: bool) {
        self.is_listening.store(is_listening, Ordering::SeqCst);
    }

    /// True while transitions are recorded.
    pub fn is_listening(&self) -> bool {
        self.is_listening.load(Ordering::SeqCst)
    }
}

impl TransitionRecorder {
    /// Ends the step of a change, a repair or a rollback.
    pub(super) fn end_step(&mut self, written_ms: u64) {
        if !self.step.is_empty() {
            let transitions = core::mem::take(&mut self.step);
            let annotation = self.annotation.take();
            self.group.steps.push(AtomicTransitions { transitions, written_ms, annotation });
        }
    }
}

impl Overlay {
    /// Lets the overlay record for the listener in `slot`.
    #[must_use]
    pub fn with_transition_slot(mut self, slot: Arc<TransitionSlot>) -> Self {
        self.transitions.slot = slot;
        self
    }

    /// Sets the annotation of the next change.
    pub fn set_annotation(&mut self, annotation: Option<ChangeAnnotation>) {
        self.transitions.annotation = annotation;
    }

    /// Hands the listener an annotation without a change, after the steps of the open group.
    pub fn report_annotation(&mut self, annotation: ChangeAnnotation) {
        let step =
            AtomicTransitions { annotation: Some(annotation), ..AtomicTransitions::default() };
        if self.transitions.group.steps.is_empty() {
            self.report_transitions(GroupTransitions { steps: vec![step], is_incomplete: false });
        } else {
            self.transitions.group.steps.push(step);
        }
    }

    /// Hands the listener the transitions of the group that was just published.
    pub fn report_transitions(&self, group: GroupTransitions) {
        let slot = &self.transitions.slot;
        if slot.is_listening()
            && let Some(listener) = slot.listener.get().and_then(Weak::upgrade)
        {
            listener.published(group, self.view.load().catalog());
        }
    }

    /// Records a write to `item`. Call it before the state is staged.
    pub(super) fn record_transition(
        &mut self,
        item: &ItemKey,
        after: &Arc<ItemState>,
    ) -> Result<(), StorageError> {
        if !after.data_type().has_events() {
            return Ok(());
        }
        if self.transitions.slot.is_listening() {
            let before = self.latest(item)?;
            let after = Arc::clone(after);
            self.transitions.step.push(Transition { item: item.clone(), before, after });
        } else {
            self.transitions.group.is_incomplete = true;
        }
        Ok(())
    }
}
