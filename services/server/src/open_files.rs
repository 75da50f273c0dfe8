//! Manages this process's limit on open files and connections.

use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The kernel's upper bound on any process's limit.
const SYSTEM_LIMIT: &str = "/proc/sys/fs/nr_open";

/// Raises the soft limit to the hard limit. Shells and service managers default to 1,024, the most that
/// `select` supports.
pub fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    let system_limit = fs::read_to_string(SYSTEM_LIMIT).ok();
    let system_limit = system_limit.and_then(|limit| limit.trim().parse().ok());
    let highest = [limit.maximum, system_limit].into_iter().flatten().min();
    // `None` means unlimited.
    let is_highest =
        limit.current.is_none_or(|current| highest.is_some_and(|most| current >= most));
    if is_highest {
        return;
    }
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: highest, maximum: highest }) {
        tracing::warn!(%error, files_max = limit.current, "cannot raise the limit on open files");
    }
}

/// Returns the limit on open files divided by `divisor`, and at least 1.
pub(crate) fn share(divisor: u64) -> usize {
    let share = getrlimit(Resource::Nofile).current.map_or(u64::MAX, |current| current / divisor);
    usize::try_from(share.max(1)).unwrap_or(usize::MAX)
}
