//! A resource is something that has a limit and can fill up.
//!
//! Its owner declares it in one expression, and the metrics, the alert and the console follow from that:
//!
//! ```text
//! Resource::count("tables", "the cluster's tables", "Drop unused tables.").at(used, limit)
//! ```
//!
//! A cache is full by design, so it is no resource. Nor is the limit on the size of one request.

use tombolo_bodies::capacity::CapacityUnit;

/// The use of one limit at one moment.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Resource {
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    pub(super) remedy: &'static str,
    pub(super) unit: CapacityUnit,
    pub(super) setting: Option<&'static str>,
    pub(super) fills: Fills,
    /// The use from which it warns, whatever its growth.
    pub(super) warning_percent: u64,
    pub(crate) used: u64,
    pub(crate) limit: u64,
}

/// The way in which a resource fills. It decides when the resource warns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fills {
    /// It follows the load, as connections do. Its use decides.
    WithLoad,
    /// It accumulates, as a disk does. Its growth counts too.
    WithTime,
    /// It is a queue, which a burst may fill. Its lowest recent use decides.
    InBursts,
    /// Only an operator's call adds to it, and only such a call fails. It is never critical.
    ByOperators,
}

impl Resource {
    const WARNING_PERCENT: u64 = 80;

    /// Declares a number of things. `name` is its label in metrics, `description` a noun phrase in lower case,
    /// and `remedy` one or two sentences.
    pub fn count(name: &'static str, description: &'static str, remedy: &'static str) -> Self {
        Self {
            name,
            description,
            remedy,
            unit: CapacityUnit::Count,
            setting: None,
            fills: Fills::WithLoad,
            warning_percent: Self::WARNING_PERCENT,
            used: 0,
            limit: 0,
        }
    }

    /// Declares an amount of memory or disk space, like [`Self::count`].
    pub fn bytes(name: &'static str, description: &'static str, remedy: &'static str) -> Self {
        Self { unit: CapacityUnit::Bytes, ..Self::count(name, description, remedy) }
    }

    /// Names the setting that gives the limit.
    pub fn set_by(self, setting: &'static str) -> Self {
        Self { setting: Some(setting), ..self }
    }

    /// Replaces the default, [`Fills::WithLoad`].
    pub fn fills(self, fills: Fills) -> Self {
        Self { fills, ..self }
    }

    pub(super) fn warns_at_percent(self, warning_percent: u64) -> Self {
        Self { warning_percent, ..self }
    }

    /// Gives the present use and the limit. A resource with the limit 0 has none, and is not reported.
    pub fn at(self, used: impl TryInto<u64>, limit: impl TryInto<u64>) -> Self {
        // Only a negative gauge does not fit.
        let used = used.try_into().unwrap_or(0);
        let limit = limit.try_into().unwrap_or(0);
        Self { used, limit, ..self }
    }
}
