//! Recovery finds and repairs data that the log cannot deliver: lost, forked or diverged.

pub(crate) mod backup_restore;
pub(crate) mod backups;
pub(crate) mod duplicate_process;
pub(crate) mod erasure_check;
pub(crate) mod forks;
pub(crate) mod identity_check;
pub(crate) mod join_check;
pub(crate) mod state_transfer;
pub(crate) mod stopped_region;
pub(crate) mod verification;
