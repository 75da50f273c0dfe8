//! Some changes have no events, but show in `INFO`. After a `FLUSHDB`, for example, `cmdstat_flushdb` has grown.
//!
//! These functions compare two samples of `INFO all`.

use super::Repair;
use crate::commands::import::info::ServerInfo;

const DELETIONS: [&str; 2] = ["cmdstat_flushdb", "cmdstat_flushall"];

/// After a change of one of these, any key may differ. A reset may have hidden a flush, and a replica that
/// reconnects may load all data anew.
const REPLACEMENTS: [&str; 4] = [
    "cmdstat_swapdb",
    "cmdstat_config|resetstat",
    "master_link_status",
    "tombolo_changes_without_events",
];

/// Redis counts these commands as changes, even if they raise no event. The dot stands for those of modules.
const SILENT_COMMANDS: [&str; 12] = [
    "flush",
    "swapdb",
    "pfcount",
    "xack",
    "xreadgroup",
    "claim",
    "xgroup",
    "xsetid",
    "script",
    "function",
    "debug",
    ".",
];

pub(super) fn needed_repair(before: &ServerInfo, after: &ServerInfo) -> Option<Repair> {
    let has_changed = |name: &&str| before.field(name) != after.field(name);
    let commands = "total_commands_processed";
    if REPLACEMENTS.iter().any(has_changed) || after.number(commands) < before.number(commands) {
        return Some(Repair::DeleteAndCopy);
    }
    let has_halved = |database| after.count(database, "keys") * 2 < before.count(database, "keys");
    if !counts_commands(after) && before.listed_databases().into_iter().any(has_halved) {
        return Some(Repair::DeleteAndCopy);
    }
    DELETIONS.iter().any(has_changed).then_some(Repair::Delete)
}

/// True if the source has certainly made a change that has an event.
pub(super) fn promise_events(before: &ServerInfo, after: &ServerInfo) -> bool {
    let changes = "rdb_changes_since_last_save";
    let is_silent_call = |name: &str| {
        name.starts_with("cmdstat_")
            && before.field(name) != after.field(name)
            && SILENT_COMMANDS.iter().any(|silent| name.contains(silent))
    };
    after.number(changes) > before.number(changes)
        && counts_commands(after)
        && needed_repair(before, after).is_none()
        && !after.names().any(is_silent_call)
}

fn counts_commands(info: &ServerInfo) -> bool {
    info.names().any(|name| name.starts_with("cmdstat_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_that_halves_needs_a_repair_only_if_commands_are_not_counted() {
        let before = ServerInfo::parse("db0:keys=10");
        let repair = |after| needed_repair(&before, &ServerInfo::parse(after));
        assert_eq!(repair("db0:keys=5"), None);
        assert_eq!(repair("db0:keys=4"), Some(Repair::DeleteAndCopy));
        assert_eq!(repair(""), Some(Repair::DeleteAndCopy));
        assert_eq!(repair("cmdstat_del:calls=10"), None);
    }
}
