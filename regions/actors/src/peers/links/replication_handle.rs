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
pub(crate) struct Reconnect;

/// The peer has connected, so it is up and has not paused the link.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct PeerConnected;

/// Sends a call to the peer once the link is up. Returns false if the link is paused or the queue is full.
/// The caller cancels by dropping its receiver.
#[derive(Debug, Message)]
#[rtype(result = "bool")]
pub(crate) struct SendCall(pub(crate) CatalogCall);

/// A catalog call for the peer to decide.
#[derive(Debug)]
pub(crate) enum CatalogCall {
    Table { payload: TableRequest, reply: oneshot::Sender<TableReply> },
    Member { payload: MemberAction, reply: oneshot::Sender<MemberReply> },
}

impl CatalogCall {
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
    reconnect: Recipient<Reconnect>,
    peer_connected: Recipient<PeerConnected>,
    send_call: Recipient<SendCall>,
}

impl ReplicationHandle {
    pub(crate) fn new<A>(actor: &Addr<A>) -> Self
    where
        A: Actor<Context = Context<A>>
            + Handler<PauseChanged>
            + Handler<Reconnect>
            + Handler<PeerConnected>
            + Handler<SendCall>,
    {
        Self {
            pause_changed: actor.clone().recipient(),
            reconnect: actor.clone().recipient(),
            peer_connected: actor.clone().recipient(),
            send_call: actor.clone().recipient(),
        }
    }

    pub(crate) async fn pause_changed(&self) -> Result<(), MailboxError> {
        self.pause_changed.send(PauseChanged).await
    }

    pub(crate) async fn reconnect(&self) -> Result<(), MailboxError> {
        self.reconnect.send(Reconnect).await
    }

    pub(crate) async fn peer_connected(&self) -> Result<(), MailboxError> {
        self.peer_connected.send(PeerConnected).await
    }

    /// Queues a call. Returns false if the link is paused, the queue is full, or the region is stopping.
    pub(crate) async fn send_call(&self, call: CatalogCall) -> bool {
        self.send_call.send(SendCall(call)).await.unwrap_or(false)
    }
}
