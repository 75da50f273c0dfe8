//! A continuation brings the result of background work back to the leader as a message.
//!
//! actix polls an actor's futures only when its mailbox is empty, which never happens if there are more
//! writers than fit a group. A message queues with the others instead. The leader yields its thread after
//! each full group, so that the sending task can run.

use actix::prelude::*;
use tokio::task::yield_now;

use super::Leader;

type GoOn = dyn FnOnce(&mut Leader, &mut Context<Leader>) + Send;

/// Runs a continuation on the leader.
#[derive(Message)]
#[rtype(result = "()")]
struct Done(Box<GoOn>);

impl Leader {
    /// Spawns `work`, then runs the continuation on the leader with its result.
    pub(super) fn once_done<T: Send + 'static>(
        ctx: &Context<Self>,
        work: impl Future<Output = T> + 'static,
        go_on: impl FnOnce(&mut Self, T, &mut Context<Self>) + Send + 'static,
    ) {
        let leader = ctx.address();
        actix_rt::spawn(async move {
            let done = work.await;
            let go_on = Done(Box::new(move |leader, ctx| go_on(leader, done, ctx)));
            // A stopped leader needs no result.
            leader.send(go_on).await.ok();
        });
    }

    /// Yields the thread before the next message.
    pub(super) fn give_way(&self, ctx: &mut Context<Self>) {
        ctx.wait(yield_now().into_actor(self));
    }
}

impl Handler<Done> for Leader {
    type Result = ();

    fn handle(&mut self, Done(go_on): Done, ctx: &mut Self::Context) {
        go_on(self, ctx);
    }
}
