//! An announcement names items whose values a repair or a rollback has changed.
//!
//! Neither moves a vector, so the change feed would miss them. An announcement has no effect on its items.

use super::{Leader, WriteRefusal};
use crate::{Body, Change, ItemKey};

impl Leader {
    /// Authors the change that names `items`.
    pub fn announce(&mut self, now_ms: u64, items: Vec<ItemKey>) -> Result<Change, WriteRefusal> {
        let body = Body::Announce(items);
        let protocol_min = body.protocol_min();
        if !self.catalog().gate().allows(protocol_min) {
            return Err(WriteRefusal::UpgradeNeeded { protocol_min });
        }
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let written = self.allocate_dot(now_ms, None)?;
        Ok(self.change(written, body))
    }
}
