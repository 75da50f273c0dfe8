//! A region forwards catalog calls to the sequencer over its outbound connection.

use std::collections::BTreeMap;

use tokio::sync::oneshot;
use tombolo_protocol::{Frame, MemberReply, TableReply};

use crate::links::Question;

/// The reply channel of a call.
#[derive(Debug)]
enum Asker {
    Table(oneshot::Sender<TableReply>),
    Member(oneshot::Sender<MemberReply>),
}

/// The unanswered calls of one connection.
#[derive(Debug, Default)]
pub(super) struct Asked {
    askers: BTreeMap<u64, Asker>,
    last: u64,
}

impl Asker {
    fn is_closed(&self) -> bool {
        match self {
            Self::Table(reply) => reply.is_closed(),
            Self::Member(reply) => reply.is_closed(),
        }
    }
}

impl Asked {
    /// Registers a call and returns its frame.
    pub(super) fn ask(&mut self, question: Question) -> Frame {
        self.askers.retain(|_, asker| !asker.is_closed());
        self.last += 1;
        let request = self.last;
        let (asker, frame) = match question {
            Question::Table { what, reply } => {
                (Asker::Table(reply), Frame::TableRequest { request, what })
            }
            Question::Member { what, reply } => {
                (Asker::Member(reply), Frame::MemberRequest { request, what })
            }
        };
        self.askers.insert(request, asker);
        frame
    }

    /// Delivers the reply to a table call. Drops it if the caller has left or made another kind of call.
    pub(super) fn table_answered(&mut self, request: u64, reply: TableReply) {
        if let Some(Asker::Table(asker)) = self.askers.remove(&request) {
            asker.send(reply).ok();
        }
    }

    /// Delivers the reply to a membership call in the same way.
    pub(super) fn member_answered(&mut self, request: u64, reply: MemberReply) {
        if let Some(Asker::Member(asker)) = self.askers.remove(&request) {
            asker.send(reply).ok();
        }
    }
}
