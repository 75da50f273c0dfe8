//! A client that has read `user:1` with `CLIENT TRACKING` may keep the value until it gets an invalidation.
//!
//! The [table](TrackingTable) decides who gets one. This module sends it to the client, or to the connection to which
//! the client redirects.
//!
//! The client's region tracks a key even if the home answers, so a home keeps nothing for other regions' clients. A
//! write that the home has shown either reaches this region, or ends with the home's reign, which invalidates all keys.

mod options;
mod table;
#[cfg(test)]
mod tests;

use tombolo_datatypes::redis::key_text;
use tombolo_redis_executor::table_of;
use tombolo_replication::access::Principal;
use tombolo_resp::{Bytes, Protocol, Reply};

pub(crate) use self::options::{TrackingMode, TrackingOptions};
use self::table::Invalidation;
pub(crate) use self::table::{TRACKING_BYTES_MAX, TrackingTable};
use crate::ServerState;

/// The channel on which a RESP2 connection gets invalidations.
pub(crate) const INVALIDATION_CHANNEL: &str = "__redis__:invalidate";

/// A key with the number of its database.
#[derive(Clone, Debug)]
pub(crate) struct DatabaseKey {
    pub(crate) database: usize,
    pub(crate) key: Bytes,
}

impl DatabaseKey {
    /// True if a client may learn of it. Only a region without tokens has listeners without a principal.
    pub(crate) fn is_granted_to(&self, principal: Option<&Principal>) -> bool {
        principal.is_none_or(|principal| {
            principal.grants.may_read(table_of(self.database), &key_text(&self.key))
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        2 * size_of::<Self>() + self.key.len()
    }
}

impl ServerState {
    /// Works on the tracking table, and sends the invalidations that result.
    pub(crate) fn with_tracking<T>(&self, work: impl FnOnce(&mut TrackingTable) -> T) -> T {
        let mut table = self.tracking.lock();
        let output = work(&mut table);
        for invalidation in table.take_invalidations() {
            self.send_invalidation(&table, invalidation);
        }
        output
    }

    fn send_invalidation(
        &self,
        table: &TrackingTable,
        Invalidation { client, keys }: Invalidation,
    ) {
        let Some((target_id, principal)) = table.target_of(client) else { return };
        let Some(target) = self.clients.get(target_id) else {
            if let Some(own) = self.clients.get(client)
                && own.facts().protocol == Protocol::Resp3
            {
                let parts = vec![Reply::bulk("tracking-redir-broken"), Reply::count(target_id)];
                self.push(&own, Reply::Push(parts));
            }
            return;
        };
        let facts = target.facts();
        // A target with other rights must not learn the keys, so it drops all.
        let has_same_grant =
            facts.principal.as_ref().map(|other| &other.grants) == principal.map(|own| &own.grants);
        let keys = match keys {
            Some(keys) if has_same_grant => {
                Reply::Array(keys.into_iter().map(Reply::Bulk).collect())
            }
            _ => Reply::Null,
        };
        let parts = if facts.protocol == Protocol::Resp3 {
            vec![Reply::bulk("invalidate"), keys]
        } else if facts.is_subscriber() {
            vec![Reply::bulk("message"), Reply::bulk(INVALIDATION_CHANNEL), keys]
        } else {
            // The client would take it for a reply.
            return;
        };
        self.metrics.invalidations.inc();
        self.push(&target, Reply::Push(parts));
    }
}
