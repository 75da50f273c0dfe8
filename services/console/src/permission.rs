//! The calls that the viewer's grants cover, so that pages offer no others.
//!
//! These rules repeat those of the REST contract and enforce nothing. They ignore a read-only console.

use tombolo_replication::access::{Grants, Scope};

use crate::context::Context;

impl Context {
    fn grants(&self) -> &Grants {
        static ALL: Grants = Grants::ALL;
        self.principal().map_or(&ALL, |principal| &principal.grants)
    }

    fn has(&self, scope: Scope) -> bool {
        self.grants().allows_some_table(scope)
    }

    /// Settings, counts, series and digests.
    pub(crate) fn may_monitor(&self) -> bool {
        self.has(Scope::Monitor)
    }

    pub(crate) fn may_monitor_space(&self, space: &str) -> bool {
        let Some(principal) = &self.cluster_principal else { return true };
        let narrowed = space.parse().ok().and_then(|space| principal.in_space(space).ok());
        narrowed.is_some_and(|principal| principal.grants.allows_some_table(Scope::Monitor))
    }

    pub(crate) fn may_see_events(&self) -> bool {
        self.grants().check_unconfined(Scope::Monitor).is_ok()
    }

    /// Actions on links, verification and promotion.
    pub(crate) fn may_operate(&self) -> bool {
        self.grants().check_unconfined(Scope::Operate).is_ok()
    }

    /// The region, its links, members, verifications and homes.
    pub(crate) fn may_see_cluster(&self) -> bool {
        self.may_monitor() || self.has(Scope::Operate)
    }

    pub(crate) fn may_move_home(&self, table: &str) -> bool {
        self.grants().check(Scope::Operate, table, "").is_ok()
    }

    /// Tokens, and changes of members and spaces.
    pub(crate) fn may_administer_all_spaces(&self) -> bool {
        self.grants().check_all_spaces(Scope::Administer).is_ok()
    }

    /// Resolvers and the audit log.
    pub(crate) fn may_administer_cluster(&self) -> bool {
        self.grants().check_unconfined(Scope::Administer).is_ok()
    }

    pub(crate) fn may_create_tables(&self) -> bool {
        let mut grants = self.grants().as_slice().iter();
        grants.any(|grant| grant.scopes.allows(Scope::Administer) && grant.key_prefix.is_empty())
    }

    pub(crate) fn may_alter(&self, table: &str) -> bool {
        self.grants().check(Scope::Administer, table, "").is_ok()
    }

    /// Lists of items and conflicts, which the region confines to the grants.
    pub(crate) fn may_read_items(&self) -> bool {
        self.has(Scope::Read)
    }

    /// Returns true if the viewer may write at least some items.
    pub(crate) fn may_write_items(&self) -> bool {
        self.grants().before_conditions().allows_some_table(Scope::Write)
    }

    /// Reads of some keys of `table`.
    pub(crate) fn may_read_table(&self, table: &str) -> bool {
        self.grants().allows_some_key(Scope::Read, table)
    }

    /// Writes of some keys of `table`.
    pub(crate) fn may_write_table(&self, table: &str) -> bool {
        self.grants().before_conditions().allows_some_key(Scope::Write, table)
    }

    /// Writes of all keys that begin with `key`.
    pub(crate) fn may_write(&self, table: &str, key: &str) -> bool {
        self.grants().before_conditions().allows(Scope::Write, table, key)
    }

    /// Reads of all keys that begin with `key`.
    pub(crate) fn may_read(&self, table: &str, key: &str) -> bool {
        self.grants().may_read(table, key)
    }
}
