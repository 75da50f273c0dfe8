//! The handle sends messages to a peer's replication actor, so that links need not depend on the actor's
//! type.

use actix::prelude::*;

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

/// The peer has restarted, so a silent connection to it or a pending dial leads nowhere.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct PeerRestarted;

/// The address of a replication actor. Sending waits for mailbox capacity, and fails if the actor has
/// stopped.
#[derive(Clone, Debug)]
pub(crate) struct ReplicationHandle {
    pause_changed: Recipient<PauseChanged>,
    reconnect: Recipient<Reconnect>,
    peer_connected: Recipient<PeerConnected>,
    peer_restarted: Recipient<PeerRestarted>,
}

impl ReplicationHandle {
    pub(crate) fn new<A>(actor: &Addr<A>) -> Self
    where
        A: Actor<Context = Context<A>>
            + Handler<PauseChanged>
            + Handler<Reconnect>
            + Handler<PeerConnected>
            + Handler<PeerRestarted>,
    {
        Self {
            pause_changed: actor.clone().recipient(),
            reconnect: actor.clone().recipient(),
            peer_connected: actor.clone().recipient(),
            peer_restarted: actor.clone().recipient(),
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

    pub(crate) async fn peer_restarted(&self) -> Result<(), MailboxError> {
        self.peer_restarted.send(PeerRestarted).await
    }
}
