//! `async` writes behind: the home answers at once, and a failover strands what it had not shipped.

use super::AckPolicy;

pub(super) struct Asynchronous;

impl AckPolicy for Asynchronous {
    fn name(&self) -> &'static str {
        "async"
    }

    fn followers(&self, _available: usize) -> usize {
        0
    }

    fn survives_failover(&self) -> bool {
        false
    }
}
