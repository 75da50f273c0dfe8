//! A long write comes back from its blocking thread with its deltas built, joined and encoded.
//!
//! The leader checks that they are still current, and stages them. It frees large deltas on a blocking thread too.

use std::sync::Arc;

use actix::prelude::*;
use tombolo_datatypes::ItemState;
use tombolo_protocol::EncodedItems;
use tombolo_replication::leader::{Preparation, Preparer, WriteCommand, WriteRefusal};
use tombolo_replication::scheduler::Ticket;

use super::LeaderActor;
use crate::host;
use crate::host::clock::instant;

#[derive(Debug)]
pub(crate) struct PreparedWrite {
    pub(super) preparation: Preparation,
    pub(super) encoded: Option<EncodedItems>,
}

impl PreparedWrite {
    pub(super) fn new(
        preparer: Preparer,
        prepare: impl FnOnce(Preparer) -> Preparation,
    ) -> Box<Self> {
        let (author, deps) = preparer.origin();
        let preparation = prepare(preparer);
        // After an error the leader encodes the change itself, and reports that.
        let encoded = EncodedItems::new(author, &deps, &preparation.deltas()).ok();
        Box::new(Self { preparation, encoded })
    }
}

/// Drops `garbage` on a blocking thread.
pub(super) fn free_elsewhere(garbage: impl Send + 'static) {
    drop(host::blocking(move || drop(garbage)));
}

impl LeaderActor {
    /// Returns `prepared` if it is still valid for `states` at `clock_ms`. Staging it uses up the current turn.
    pub(super) fn if_current(
        &mut self,
        prepared: Option<Box<PreparedWrite>>,
        states: &[Option<Arc<ItemState>>],
        clock_ms: u64,
        ticket: &mut Ticket,
    ) -> Option<Box<PreparedWrite>> {
        let prepared = prepared?;
        if !prepared.preparation.is_current(&self.machine, states, clock_ms) {
            self.metrics.preparations_outdated.inc();
            free_elsewhere(prepared);
            return None;
        }
        self.begin_staging(ticket);
        Some(prepared)
    }

    /// Counts the work of staging a prepared change.
    pub(super) fn begin_staging(&mut self, ticket: &mut Ticket) {
        self.scheduler.stage_prepared(ticket);
        self.group.add_turn_work(self.limits.turns.slice, instant());
    }

    /// Stages the prepared deletions of the expired items that `command` writes.
    pub(super) fn stage_deletions(
        &mut self,
        command: &WriteCommand,
        preparation: Preparation,
        ctx: &mut Context<Self>,
    ) -> Result<(), WriteRefusal> {
        let now_ms = self.clock.now_ms();
        self.with_deletions(ctx, |machine, deletions| {
            machine.finish_deletions(now_ms, command, preparation, deletions)
        })
    }
}
