//! A ticket accompanies one message through the scheduler, and records its progress.

use tombolo_datatypes::Work;

use super::Wait;

/// The sender of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// A client that writes. Clients are many, so the scheduler may refuse one.
    Writer,
    /// A client that only asks for a recorded answer. It may be refused too, but needs no room.
    Reader,
    /// A task of the region, such as the intake. It is never refused.
    Region,
}

/// The progress of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    sender: Sender,
    /// The number of its first wait among all waits. It keeps that place in each later queue.
    pub(super) arrival: Option<u64>,
    /// The work by which it is sorted while it waits for a turn.
    pub(super) work: Work,
    /// The loads of rows in which it was the first message, since its last turn.
    pub(super) row_loads: u8,
    /// True if its last wait was for large items or for room.
    pub(super) has_waited_for_storage: bool,
    pub(super) preparations: u8,
    /// True from the end of its preparation until it stages the change, or has found it outdated.
    pub(super) is_prepared: bool,
    /// True once it has waited for a turn. It then passes the messages that still wait for one.
    pub(super) has_turn: bool,
}

impl Ticket {
    /// Returns the ticket of a new message.
    pub fn new(sender: Sender) -> Self {
        Self {
            sender,
            arrival: None,
            work: Work::NONE,
            row_loads: 0,
            has_waited_for_storage: false,
            preparations: 0,
            is_prepared: false,
            has_turn: false,
        }
    }

    /// True if the message has waited. The clock that its sender has read is then outdated.
    pub fn has_waited(&self) -> bool {
        self.arrival.is_some()
    }

    /// True if the message carries a prepared change.
    pub fn is_prepared(&self) -> bool {
        self.is_prepared
    }

    pub(super) fn is_from_client(&self) -> bool {
        self.sender != Sender::Region
    }

    pub(super) fn is_from_writer(&self) -> bool {
        self.sender == Sender::Writer
    }

    pub(super) fn begin_wait(&mut self, wait: Wait, arrival: u64) {
        self.arrival.get_or_insert(arrival);
        if !matches!(wait, Wait::LongTurn | Wait::MediumTurn) {
            self.work = Work::NONE;
        }
        match wait {
            Wait::Rows => {}
            Wait::OwnLoad(_)
            | Wait::SharedLoad(_)
            | Wait::Memory(_)
            | Wait::Cache
            | Wait::Layers(_) => {
                self.has_waited_for_storage = true;
            }
            Wait::Staging | Wait::Preparation | Wait::LongTurn | Wait::MediumTurn => {
                self.is_prepared = wait == Wait::Staging;
                self.has_turn = true;
                self.has_waited_for_storage = false;
                self.row_loads = 0;
            }
        }
    }
}
