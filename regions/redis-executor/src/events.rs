//! Only the attempt knows that a change came from `LPUSH`, and only the leader knows its place among the writes of
//! other regions. So the commands' events travel as an annotation on their change. If each connection sent its own events,
//! those of two connections could swap.

use core::fmt::Debug;
use std::sync::Arc;

use tombolo_keyspace::{EventLog, WantedEvents};

/// The sender of a pipeline, as far as its events depend on that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PipelineAuthor {
    /// Any client. Only such pipelines share a change.
    #[default]
    Anyone,
    /// The connection with this id, which wants no invalidations for its own writes.
    Connection(usize),
    /// A step of `FLUSHDB` or `FLUSHALL`.
    Flush,
}

/// The events of one attempt.
#[derive(Debug)]
pub struct CommandEvents {
    /// The name of the database's table.
    pub table: &'static str,
    /// The sender of its commands.
    pub author: PipelineAuthor,
    /// The commands saw the deadlines up to this time as passed.
    pub now_ms: u64,
    /// The events.
    pub log: EventLog,
}

/// Takes the events of commands. The leader calls it, so it must return at once.
pub trait CommandListener: Debug + Send + Sync {
    /// Returns the events that commands must record now.
    fn wanted(&self) -> WantedEvents;

    /// Takes the events of commands that have only read a view. These events are key misses.
    fn without_change(&self, events: Arc<CommandEvents>);
}
