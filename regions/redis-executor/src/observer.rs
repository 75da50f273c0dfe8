//! A reply does not tell which way its command took. An observer learns that, for metrics and the simulation's coverage.

use core::fmt::Debug;

use tombolo_resp::Reply;

/// Learns of the steps that not every command takes. The leader never calls it.
pub trait ExecutionObserver: Debug + Send + Sync {
    /// A long unit begins on a blocking thread.
    fn began_in_background(&self);

    /// The leader has refused a long unit's writes, because its keys have changed.
    fn overtaken(&self) {}

    /// The leader has executed pipelines that joined another. Their replies are handed out next, so the simulation
    /// can plant a bug here.
    fn combined(&self, _replies: &mut Vec<Reply>) {}
}
