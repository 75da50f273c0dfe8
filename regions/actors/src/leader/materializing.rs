//! The leader sends sealed layers to the materializer, one at a time.

use actix::prelude::*;
use tombolo_storage::{Installed, SealedLayer};

use super::Leader;
use crate::materializer::{Materialize, Retire};

impl Leader {
    pub(super) fn materialize(&mut self, sealed: SealedLayer, ctx: &mut Context<Self>) {
        let work = self.materializer.send(Materialize(sealed));
        Self::once_done(ctx, work, |leader, result, ctx| match result {
            Ok(Ok(installed)) => leader.installed(installed, ctx),
            Ok(Err(error)) => leader.fail(&error),
            Err(error) => leader.fail(&error),
        });
    }

    fn installed(&mut self, installed: Installed, ctx: &mut Context<Self>) {
        self.replay_from.send_replace(installed.replay_from);
        let retired = self.overlay.installed(installed);
        // The materializer frees the layer before it takes the next. If the send fails, it is freed here.
        self.materializer.try_send(Retire(retired)).ok();
        if let Some(next) = self.overlay.next_layer() {
            self.materialize(next, ctx);
        }
        self.let_in(ctx);
        self.published.send_modify(|published| *published += 1);
        self.stop_if_done(ctx);
    }
}
