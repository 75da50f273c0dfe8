//! The leader sends sealed layers to the materializer, one at a time.

use actix::prelude::*;
use tombolo_storage::{MaterializedLayer, SealedLayer};

use super::LeaderActor;
use crate::leader::materializer::{Materialize, Retire};

impl LeaderActor {
    pub(super) fn materialize(&mut self, sealed: SealedLayer, ctx: &mut Context<Self>) {
        let work = self.materializer.send(Materialize(sealed));
        Self::spawn_then(ctx, work, |leader, result, ctx| match result {
            Ok(Ok(installed)) => leader.handle_installed(installed, ctx),
            Ok(Err(error)) => leader.fail(&error),
            Err(error) => leader.fail(&error),
        });
    }

    fn handle_installed(&mut self, installed: MaterializedLayer, ctx: &mut Context<Self>) {
        self.replay_from.send_replace(installed.replay_from);
        let retired = self.overlay.install(installed);
        // The materializer frees the layer before it takes the next. If the send fails, it is freed here.
        self.materializer.try_send(Retire(retired)).ok();
        if let Some(next) = self.overlay.next_layer() {
            self.materialize(next, ctx);
        }
        self.wake_capacity_waiters(ctx);
        self.published.send_modify(|published| *published += 1);
        self.stop_if_done(ctx);
    }
}
