//! Messages to the actor that keeps the connection to a peer. The actor itself stands above the links.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_protocol::{MemberAction, MemberReply, TableReply, TableRequest};

/// The link was paused or resumed here, or has ended.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct PauseChanged;

/// Where the peer needs what the journal no longer holds: end the connection and make another one,
/// on which it is told so again.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct ConnectAnew;

/// The peer dialled us: it is there, and has not paused the link.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct PeerCalled;

/// Ask the peer, now or when the link is up again; false where it is paused or too much
/// waits. The asker says how long by closing its end.
#[derive(Debug, Message)]
#[rtype(result = "bool")]
pub(crate) struct Ask(pub(crate) Question);

/// A question to the peer.
#[derive(Debug)]
pub(crate) enum Question {
    /// About a table.
    Table {
        /// The request.
        what: TableRequest,
        /// Where the answer goes.
        reply: oneshot::Sender<TableReply>,
    },
    /// About a member.
    Member {
        /// The request.
        what: MemberAction,
        /// Where the answer goes.
        reply: oneshot::Sender<MemberReply>,
    },
}

impl Question {
    /// Whether nobody waits for the answer any more.
    pub(crate) fn is_closed(&self) -> bool {
        match self {
            Self::Table { reply, .. } => reply.is_closed(),
            Self::Member { reply, .. } => reply.is_closed(),
        }
    }
}

/// A handle of that actor. Sending waits for room in its mailbox, and fails where it has ended.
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

    /// Asks the peer; false where the link is paused, too much waits, or the region stops.
    pub(crate) async fn ask(&self, question: Question) -> bool {
        self.ask.send(Ask(question)).await.unwrap_or(false)
    }
}
