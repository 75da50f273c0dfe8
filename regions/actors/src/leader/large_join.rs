//! A repair or a state transfer joins each large item on a blocking thread.
//!
//! The leader only hands out the item's state, and later installs the result. It serves all writers in between.

use core::iter::once;

use actix::prelude::*;
use tokio::sync::oneshot;
use tokio::time::sleep;
use tombolo_replication::ItemKey;
use tombolo_replication::leader::JoinScope;
use tombolo_storage::{JoinedState, LargeJoin, StateImportError};

use super::fetching::{Items, ReadsItems};
use super::{ImportError, LeaderActor, send_reply};
use crate::error::SubmitError;
use crate::host;

/// A join that is overtaken this often fails.
const ATTEMPTS: usize = 3;

type Reply<T> = oneshot::Sender<Result<T, ImportError>>;
type Step = dyn FnOnce(&mut LeaderActor, &mut Context<LeaderActor>) + Send;

/// Runs a step of a join, once its item is in memory.
#[derive(Message)]
#[rtype(result = "()")]
struct RunJoinStep {
    item: ItemKey,
    step: Box<Step>,
}

/// Runs `join`. Returns once its result is durable and the leader has capacity for more.
pub(crate) async fn join_beside(
    leader: &Addr<LeaderActor>,
    join: &LargeJoin,
) -> Result<(), ImportError> {
    for _ in 1..ATTEMPTS {
        match attempt(leader, join.clone()).await {
            Err(ImportError::Rejected(StateImportError::Overtaken)) => {}
            result => return result,
        }
    }
    attempt(leader, join.clone()).await
}

async fn attempt(leader: &Addr<LeaderActor>, join: LargeJoin) -> Result<(), ImportError> {
    let item = join.item.clone();
    let begun = run_step(leader, &item, |leader, reply, _| {
        let is_open = leader.check_running().map_err(ImportError::from);
        send_reply(reply, is_open.and_then(|()| Ok(leader.states().begin_join(join)?)));
    });
    let begun = begun.await?;
    // Simulated work takes no time, and writes must still come between.
    if let Some(time) = host::with_simulated(|host| host.commit_time()) {
        sleep(time).await;
    }
    let joined = host::blocking(move || begun.run()).await.map_err(|_| SubmitError::Stopping)?;
    let Some(joined) = joined? else { return Ok(()) };
    run_step(leader, &item, |leader, reply, ctx| leader.finish_join(joined, reply, ctx)).await?;
    tracing::debug!("joined a large item beside the leader");
    Ok(())
}

async fn run_step<T: Send + 'static>(
    leader: &Addr<LeaderActor>,
    item: &ItemKey,
    step: impl FnOnce(&mut LeaderActor, Reply<T>, &mut Context<LeaderActor>) + Send + 'static,
) -> Result<T, ImportError> {
    let (reply, result) = oneshot::channel();
    let message =
        RunJoinStep { item: item.clone(), step: Box::new(|leader, ctx| step(leader, reply, ctx)) };
    leader.send(message).await.map_err(|_| SubmitError::Stopping)?;
    result.await.map_err(|_| SubmitError::Stopping)?
}

impl Handler<RunJoinStep> for LeaderActor {
    type Result = ();

    fn handle(&mut self, message: RunJoinStep, ctx: &mut Self::Context) {
        if let Some(message) = self.unless_fetching(message, ctx) {
            Box::new(message).resume(self, ctx);
        }
    }
}

impl ReadsItems for RunJoinStep {
    fn items(&self) -> Items<'_> {
        Box::new(once((&self.item.table, &self.item.key)))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        if leader.disk_space.is_short() {
            // A repair must be durable together with its announcement.
            return leader.handle_with_capacity(*self, ctx);
        }
        (self.step)(leader, ctx);
    }
}

impl LeaderActor {
    fn finish_join(&mut self, joined: JoinedState, reply: Reply<()>, ctx: &mut Context<Self>) {
        let is_open = match joined.scope {
            JoinScope::Applied => self.check_repairable(),
            JoinScope::Ahead => self.check_running(),
        };
        let staged = is_open
            .map_err(ImportError::from)
            .and_then(|()| Ok(self.states().finish_join(joined)?));
        if staged.is_ok() {
            self.metrics.states_joined.inc();
        }
        self.reply_to_import(staged, reply, ctx);
    }
}
