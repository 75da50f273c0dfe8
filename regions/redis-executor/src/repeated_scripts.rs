//! A transaction of 1,000 jobs names one script of 26 KB a thousand times, by its digest. Those commands share the
//! source in memory, so it must count once, and travel to a home once.

use std::collections::BTreeMap;

use tombolo_protocol::RedisMessage;
use tombolo_replication::Gate;

use crate::unit::Invocation;

/// Numbers the sources of some commands, in the order of their first use. The commands must outlive its use.
#[derive(Debug, Default)]
pub struct RepeatedScripts {
    by_address: BTreeMap<usize, usize>,
}

impl RepeatedScripts {
    /// Returns the number of the command's script, if an earlier command shares it and all regions read such numbers.
    pub fn number_of(&mut self, invocation: &Invocation, gate: Gate) -> Option<usize> {
        let source = invocation.script()?;
        let unused = self.by_address.len();
        let number = *self.by_address.entry(source.as_ptr().addr()).or_insert(unused);
        (number < unused && gate.allows(RedisMessage::PROTOCOL_MIN)).then_some(number)
    }
}
