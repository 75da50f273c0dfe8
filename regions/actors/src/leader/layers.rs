//! The leader sends sealed layers to the materializer, one at a time. Between them it asks for slices of
//! index builds and of the expiry sweep, until none is left.

use actix::prelude::*;
use tombolo_settings::CacheSizes;
use tombolo_storage::{MaterializedLayer, SPACE_RETRY_INTERVAL, SealedLayer};

use super::LeaderActor;
use crate::leader::materializer::{Materialize, Retire};

/// Asks for the large items of the active layer to be stored, so that they can be evicted.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct SealForPins;

impl Handler<SealForPins> for LeaderActor {
    type Result = ();

    fn handle(&mut self, _: SealForPins, ctx: &mut Self::Context) {
        if !self.is_ending() {
            self.seal_for_pins(ctx);
        }
    }
}

/// Asks for the active layer to be stored, if it has this many bytes in the journal.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct SealForReplay(pub(crate) usize);

impl Handler<SealForReplay> for LeaderActor {
    type Result = ();

    fn handle(&mut self, SealForReplay(bytes): SealForReplay, ctx: &mut Self::Context) {
        if self.is_ending() {
            return;
        }
        if let Some(sealed) = self.overlay.seal_for_replay(bytes) {
            self.materialize(sealed, ctx);
        }
        self.schedule_flush(ctx);
    }
}

/// Gives the overlay its current part of the process's memory.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct ResizeOverlay(pub(crate) CacheSizes);

impl Handler<ResizeOverlay> for LeaderActor {
    type Result = ();

    fn handle(&mut self, ResizeOverlay(sizes): ResizeOverlay, ctx: &mut Self::Context) {
        if self.is_ending() {
            return;
        }
        self.overlay.resize(sizes.seal_bytes, sizes.recent_bytes);
        if let Some(sealed) = self.overlay.next_layer() {
            self.materialize(sealed, ctx);
        }
        self.schedule_flush(ctx);
    }
}

impl LeaderActor {
    pub(super) fn seal_for_pins(&mut self, ctx: &mut Context<Self>) {
        if let Some(sealed) = self.overlay.seal_for_pins() {
            self.materialize(sealed, ctx);
        }
        self.schedule_flush(ctx);
    }

    pub(super) fn materialize(&mut self, sealed: SealedLayer, ctx: &mut Context<Self>) {
        self.send_to_materializer(Some(sealed), ctx);
    }

    /// Starts the next slice, if one is due. It must not delay a stop, or wait for a full disk.
    pub(super) fn continue_slices(&mut self, ctx: &mut Context<Self>) {
        if self.is_ending() || self.overlay.is_materializing() {
            // The next installation calls this again.
        } else if self.disk_space.is_short() {
            ctx.run_later(SPACE_RETRY_INTERVAL, Self::continue_slices);
        } else if self.overlay.begin_slice() {
            self.send_to_materializer(None, ctx);
        }
    }

    fn send_to_materializer(&mut self, sealed: Option<SealedLayer>, ctx: &mut Context<Self>) {
        let work = self.materializer.send(Materialize(sealed));
        Self::spawn_then(ctx, work, |leader, result, ctx| match result {
            Ok(Ok(installed)) => leader.handle_installed(installed, ctx),
            Ok(Err(error)) => leader.fail(&error),
            Err(error) => leader.fail(&error),
        });
    }

    fn handle_installed(&mut self, installed: MaterializedLayer, ctx: &mut Context<Self>) {
        self.check_overlay();
        self.replay_from.send_replace(installed.replay_from);
        let retired = self.overlay.install(installed);
        // The materializer frees the layer before it takes the next. If the send fails, it is freed here.
        self.materializer.try_send(Retire(retired)).ok();
        if let Some(next) = self.overlay.next_layer() {
            self.materialize(next, ctx);
        }
        self.scheduler.handle_layer_stored();
        // Poll the scheduler first: it may seal a layer for waiting messages, which has priority over a slice.
        self.poll_scheduler(ctx);
        self.continue_slices(ctx);
        self.published.send_modify(|published| *published += 1);
        self.stop_if_done(ctx);
    }
}
