//! A continuation brings the result of background work back to the leader as a message.
//!
//! actix polls an actor's futures only when its mailbox is empty, which never happens if there are more
//! writers than fit a group. A message queues with the others instead. The leader yields its thread after
//! each full group, so that the sending task can run.

use actix::prelude::*;
use tokio::task::yield_now;

use super::LeaderActor;
use crate::host::supervisor::spawn;

type Continuation = dyn FnOnce(&mut LeaderActor, &mut Context<LeaderActor>) + Send;

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Resume(pub(super) Box<Continuation>);

impl LeaderActor {
    /// Spawns `work`, then runs the continuation on the leader with its result.
    pub(super) fn spawn_then<T: Send + 'static>(
        ctx: &Context<Self>,
        work: impl Future<Output = T> + 'static,
        continuation: impl FnOnce(&mut Self, T, &mut Context<Self>) + Send + 'static,
    ) {
        let leader = ctx.address();
        spawn(async move {
            let done = work.await;
            let continuation = Resume(Box::new(move |leader, ctx| continuation(leader, done, ctx)));
            // A stopped leader needs no result.
            leader.send(continuation).await.ok();
        });
    }

    /// Yields the thread before the next message.
    pub(super) fn yield_thread(&self, ctx: &mut Context<Self>) {
        ctx.wait(yield_now().into_actor(self));
    }
}

impl Handler<Resume> for LeaderActor {
    type Result = ();

    fn handle(&mut self, Resume(continuation): Resume, ctx: &mut Self::Context) {
        continuation(self, ctx);
        self.poll_scheduler(ctx);
    }
}
