//! A region forwards catalog calls to the sequencer over its outbound connection.

use std::collections::BTreeMap;

use tokio::sync::oneshot;
use tombolo_protocol::{Frame, MemberReply, TableReply};

use crate::peers::links::CatalogCall;

#[derive(Debug)]
enum ReplyChannel {
    Table(oneshot::Sender<TableReply>),
    Member(oneshot::Sender<MemberReply>),
}

#[derive(Debug, Default)]
pub(super) struct PendingCalls {
    channels: BTreeMap<u64, ReplyChannel>,
    last: u64,
}

impl ReplyChannel {
    fn is_closed(&self) -> bool {
        match self {
            Self::Table(reply) => reply.is_closed(),
            Self::Member(reply) => reply.is_closed(),
        }
    }
}

impl PendingCalls {
    /// Registers a call and returns its frame.
    pub(super) fn register(&mut self, call: CatalogCall) -> Frame {
        self.channels.retain(|_, channel| !channel.is_closed());
        self.last += 1;
        let request = self.last;
        let (channel, frame) = match call {
            CatalogCall::Table { payload, reply } => {
                (ReplyChannel::Table(reply), Frame::TableRequest { request, what: payload })
            }
            CatalogCall::Member { payload, reply } => {
                (ReplyChannel::Member(reply), Frame::MemberRequest { request, what: payload })
            }
        };
        self.channels.insert(request, channel);
        frame
    }

    /// Delivers the reply to a table call. Drops it if the caller has left or made another kind of call.
    pub(super) fn table_answered(&mut self, request: u64, reply: TableReply) {
        if let Some(ReplyChannel::Table(channel)) = self.channels.remove(&request) {
            channel.send(reply).ok();
        }
    }

    pub(super) fn member_answered(&mut self, request: u64, reply: MemberReply) {
        if let Some(ReplyChannel::Member(channel)) = self.channels.remove(&request) {
            channel.send(reply).ok();
        }
    }
}
