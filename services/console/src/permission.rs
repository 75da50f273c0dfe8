//! The calls that the viewer's grant covers, so that pages offer no others.
//!
//! These rules repeat those of the REST contract and enforce nothing. They ignore a read-only console.

use tombolo_replication::access::{Grant, Scope};

use crate::context::Context;

impl Context {
    fn grant(&self) -> &Grant {
        static ALL: Grant = Grant::ALL;
        self.principal().map_or(&ALL, |principal| &principal.grant)
    }

    fn has(&self, scope: Scope) -> bool {
        self.grant().scopes.allows(scope)
    }

    /// Settings, counts, series and digests.
    pub(crate) fn may_monitor(&self) -> bool {
        self.has(Scope::Monitor)
    }

    pub(crate) fn may_see_events(&self) -> bool {
        self.grant().check_unconfined(Scope::Monitor).is_ok()
    }

    /// Actions on links, verification and promotion.
    pub(crate) fn may_operate(&self) -> bool {
        self.grant().check_unconfined(Scope::Operate).is_ok()
    }

    /// The region, its links, members, verifications and homes.
    pub(crate) fn may_see_cluster(&self) -> bool {
        self.may_monitor() || self.has(Scope::Operate)
    }

    pub(crate) fn may_move_home(&self, table: &str) -> bool {
        self.grant().check(Scope::Operate, table, "").is_ok()
    }

    /// Changes of members, resolvers, tokens and the audit log.
    pub(crate) fn may_administer_cluster(&self) -> bool {
        self.grant().check_unconfined(Scope::Administer).is_ok()
    }

    pub(crate) fn may_create_tables(&self) -> bool {
        self.has(Scope::Administer) && self.grant().key_prefix.is_empty()
    }

    pub(crate) fn may_alter(&self, table: &str) -> bool {
        self.grant().check(Scope::Administer, table, "").is_ok()
    }

    /// Lists of items and conflicts, which the region confines to the grant.
    pub(crate) fn may_read_items(&self) -> bool {
        self.has(Scope::Read)
    }

    /// Writes of some items, and of all that a list shows.
    pub(crate) fn may_write_items(&self) -> bool {
        self.has(Scope::Write)
    }

    /// Reads of all keys that begin with `key`.
    pub(crate) fn may_read(&self, table: &str, key: &str) -> bool {
        self.grant().may_read(table, key)
    }
}
