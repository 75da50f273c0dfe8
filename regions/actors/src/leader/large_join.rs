//! A repair or a state transfer joins each large item on a blocking thread.
//!
//! The leader only hands out the item's state, and later installs the result. It serves all writers in between.

use core::iter::once;

use actix::prelude::*;
use tokio::sync::oneshot;
use tokio::time::sleep;
use tombolo_replication::leader::JoinScope;
use tombolo_replication::scheduler::Ticket;
use tombolo_storage::{JoinedState, LargeJoin};

use super::scheduled::{Items, Scheduled};
use super::{ImportError, LeaderActor};
use crate::error::SubmitError;
use crate::host;

#[derive(Message)]
#[rtype(result = "()")]
struct FinishJoin {
    joined: JoinedState,
    reply: oneshot::Sender<Result<(), ImportError>>,
}

/// Runs `join`. Returns once its result is durable and the leader has room for more.
pub(crate) async fn join_beside(
    leader: &Addr<LeaderActor>,
    join: LargeJoin,
) -> Result<(), ImportError> {
    // A join takes no time in the simulation. Sleep, so that other writes can still run during it.
    if let Some(time) = host::with_simulated(|host| host.commit_time()) {
        sleep(time).await;
    }
    let joined = host::blocking(move || join.run()).await.map_err(|_| SubmitError::Stopping)?;
    let Some(joined) = joined? else { return Ok(()) };
    let (reply, finished) = oneshot::channel();
    leader.send(FinishJoin { joined, reply }).await.map_err(|_| SubmitError::Stopping)?;
    finished.await.map_err(|_| SubmitError::Stopping)??;
    tracing::debug!("joined a large item beside the leader");
    Ok(())
}

impl Scheduled for FinishJoin {
    fn items(&self) -> Items<'_> {
        Box::new(once((&self.joined.item.table, &self.joined.item.key)))
    }

    fn run(self, _: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        if leader.disk_space.is_short() {
            // A repair must be durable together with its announcement.
            return leader.start_with_room(self, ctx);
        }
        let Self { joined, reply } = self;
        let is_open = match joined.scope {
            JoinScope::Applied => leader.check_repairable(),
            JoinScope::Ahead => leader.check_running(),
        };
        let staged = is_open
            .map_err(ImportError::from)
            .and_then(|()| Ok(leader.states().finish_join(joined)?));
        if staged.is_ok() {
            leader.metrics.states_joined.inc();
        }
        leader.reply_to_import(staged, reply, ctx);
    }
}
