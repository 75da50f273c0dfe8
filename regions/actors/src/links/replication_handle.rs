//! The handle sends messages to a peer's replication actor, so that links need not depend on the actor's
//! type.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_protocol::{MemberAction, MemberReply, TableReply, TableRequest};

/// The link was paused or resumed here, or has ended.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct PauseChanged;

/// Reconnects if the peer needs changes that the journal no longer holds, so that it is notified again.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct ConnectAnew;

/// The peer has connected, so it is up and has not paused the link.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct PeerCalled;

/// Sends a call to the peer once the link is up. Returns false if the link is paused or the queue is full.
/// The caller cancels by dropping its receiver.
#[derive(Debug, Message)]
#[rtype(result = "bool")]
pub(crate) struct Ask(pub(crate) Question);

/// A catalog call for the peer to decide.
#[derive(Debug)]
pub(crate) enum Question {
    /// A table call.
    Table {
        /// The request.
        what: TableRequest,
        /// The reply channel.
        reply: oneshot::Sender<TableReply>,
    },
    /// A membership call.
    Member {
        /// The request.
        what: MemberAction,
        /// The reply channel.
        reply: oneshot::Sender<MemberReply>,
    },
}

impl Question {
    /// Returns true if the caller has left.
    pub(crate) fn is_closed(&self) -> bool {
        match self {
            Self::Table { reply, .. } => reply.is_closed(),
            Self::Member { reply, .. } => reply.is_closed(),
        }
    }
}

/// The address of a replication actor. Sending waits for mailbox capacity, and fails if the actor has
/// stopped.
#[derive(Clone, Debug)]
pub(crate) struct ReplicationHandle {
    pause_changed: Recipient<PauseChanged>,
    connect_anew: Recipient<ConnectAnew>,
    peer_called: Recipient<PeerCalled>,
    ask: Recipient<Ask>,
}

impl ReplicationHandle {
    pub(crate) fn new<A>(actor: &Addr<A>) -> Self
    where
        A: Actor<Context = Context<A>>
            + Handler<PauseChanged>
            + Handler<ConnectAnew>
            + Handler<PeerCalled>
            + Handler<Ask>,
    {
        Self {
            pause_changed: actor.clone().recipient(),
            connect_anew: actor.clone().recipient(),
            peer_called: actor.clone().recipient(),
            ask: actor.clone().recipient(),
        }
    }

    pub(crate) async fn pause_changed(&self) -> Result<(), MailboxError> {
        self.pause_changed.send(PauseChanged).await
    }

    pub(crate) async fn connect_anew(&self) -> Result<(), MailboxError> {
        self.connect_anew.send(ConnectAnew).await
    }

    pub(crate) async fn peer_called(&self) -> Result<(), MailboxError> {
        self.peer_called.send(PeerCalled).await
    }

    /// Queues a call. Returns false if the link is paused, the queue is full, or the region is stopping.
    pub(crate) async fn ask(&self, question: Question) -> bool {
        self.ask.send(Ask(question)).await.unwrap_or(false)
    }
}
