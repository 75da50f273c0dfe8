//! An operation records one client's request on one item, and its outcome.

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_datatypes as datatypes;
use tombolo_replication::Consistency;

use super::lines;

/// A position in the global order of operation starts and ends, with its time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    /// A counter of moments. An operation that saw a write ended after that write began.
    pub order: u64,
    /// The time in µs since the first moment. No check uses it.
    pub at_us: u64,
}

/// One request and its outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The client. Each has one request in flight at a time.
    pub client: usize,
    /// The client's session, or `None` if it sent no token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<usize>,
    /// The requested consistency level.
    #[serde(with = "lines::consistency")]
    pub level: Consistency,
    /// The region that received the request.
    pub region: RegionId,
    /// The region that answered. It differs if the request was forwarded.
    pub served_by: RegionId,
    /// The table.
    pub table: String,
    /// The item's key.
    pub key: String,
    /// The request.
    pub asked: RecordedRequest,
    /// The write's condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<RecordedCondition>,
    /// The idempotency key. Requests that share one must apply once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The moment of sending.
    pub began: Moment,
    /// The moment of the answer or the timeout.
    pub ended: Moment,
    /// The outcome.
    pub outcome: RecordedOutcome,
}

/// A request on an item. Values are JSON texts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordedRequest {
    /// Reads the visible value.
    Read,
    /// Reads the values of open conflicts. Losing deletions are omitted.
    ReadLost,
    /// Replaces the whole value.
    Put(String),
    /// Adds to a counter.
    Increment(i64),
    /// Changes a set.
    Elements {
        /// The elements to add.
        added: Vec<String>,
        /// The elements to remove.
        removed: Vec<String>,
    },
    /// Switches a flag.
    Switch(bool),
    /// Deletes the visible value.
    Delete,
    /// Settles one conflict, with any verdict.
    Settle,
}

/// The precondition of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordedCondition {
    /// The item has no visible value.
    Absent,
    /// The item has a visible value.
    Present,
    /// The item has this version. For siblings, it selects the values to replace.
    Version(#[serde(with = "lines::vector")] VersionVector),
}

/// The outcome of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordedOutcome {
    /// The operation succeeded.
    Done(Answer),
    /// The operation was refused with this code and never takes effect.
    Refused(String),
    /// The operation may take effect at any time, or never.
    Unknown,
}

/// The content of an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The change that a write made.
    #[serde(default, with = "lines::dot", skip_serializing_if = "Option::is_none")]
    pub dot: Option<Dot>,
    /// The version, if reported. The answer reflects exactly the item's writes that it contains. Other dots
    /// in it mean nothing.
    #[serde(default, with = "lines::maybe_vector", skip_serializing_if = "Option::is_none")]
    pub version: Option<VersionVector>,
    /// The visible values, if reported: none, one, or several siblings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown: Option<Vec<String>>,
}

impl RecordedRequest {
    /// Returns true if the request changes nothing.
    pub fn is_read(&self) -> bool {
        matches!(self, Self::Read | Self::ReadLost)
    }
}

impl From<&datatypes::Operation> for RecordedRequest {
    fn from(operation: &datatypes::Operation) -> Self {
        let texts = |elements: &[datatypes::Element]| {
            elements.iter().map(|element| element.text().as_str().to_owned()).collect()
        };
        match operation {
            datatypes::Operation::Put(value) => Self::Put(value.as_str().to_owned()),
            datatypes::Operation::Increment(by) => Self::Increment(*by),
            datatypes::Operation::Elements { added, removed } => {
                Self::Elements { added: texts(added), removed: texts(removed) }
            }
            datatypes::Operation::Switch(on) => Self::Switch(*on),
            datatypes::Operation::Delete => Self::Delete,
            datatypes::Operation::Settle(_) => Self::Settle,
            datatypes::Operation::Patch(_)
            | datatypes::Operation::Load(_)
            | datatypes::Operation::Revise(_)
            | datatypes::Operation::Redis(_)
            | datatypes::Operation::Text(_)
            | datatypes::Operation::Check
            | datatypes::Operation::Transfer(_) => {
                unreachable!("histories have no documents and no checks")
            }
        }
    }
}

impl Operation {
    /// Returns the answer, if the operation succeeded.
    pub fn answer(&self) -> Option<&Answer> {
        match &self.outcome {
            RecordedOutcome::Done(answer) => Some(answer),
            _ => None,
        }
    }
}
