//! A process may use the machine's memory, or the lowest limit of its cgroup and that group's ancestors.
//!
//! A file that is missing or holds no number, such as `max`, sets no limit.

use std::fs;
use std::path::Path;

/// Returns the memory that this process may use. `root` holds `proc` and `sys`.
pub(super) fn bytes(root: &Path) -> Option<usize> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    groups.lines().filter_map(|line| cgroup_bytes(root, line)).chain(machine_bytes(root)).min()
}

fn machine_bytes(root: &Path) -> Option<usize> {
    let text = fs::read_to_string(root.join("proc/meminfo")).ok()?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    total.split_whitespace().next()?.parse::<usize>().ok()?.checked_mul(1 << 10)
}

/// Returns the limit of the group that a line `id:controllers:path` names.
fn cgroup_bytes(root: &Path, line: &str) -> Option<usize> {
    let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
    let (mount, names): (_, &[_]) = if controllers.is_empty() {
        // Above `memory.high` the kernel throttles the process.
        ("sys/fs/cgroup", &["memory.max", "memory.high"])
    } else if controllers.split(',').any(|name| name == "memory") {
        ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
    } else {
        return None;
    };
    // The last ancestor is the mount itself, where a container finds its own group.
    Path::new(group.trim_start_matches('/'))
        .ancestors()
        .flat_map(|group| names.iter().map(move |name| root.join(mount).join(group).join(name)))
        .filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok())
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the memory of a process in `groups`, on a machine with 8,192 bytes.
    fn available(groups: &str, limits: &[(&str, &str)]) -> Option<usize> {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let file = root.path().join(path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, format!("{text}\n")).unwrap();
        };
        write("proc/meminfo", "MemTotal:       8 kB\nMemFree:        1 kB");
        write("proc/self/cgroup", groups);
        for (path, limit) in limits {
            write(&format!("sys/fs/cgroup/{path}"), limit);
        }
        bytes(root.path())
    }

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_applies() {
        let limits = [("a/b/memory.max", "max"), ("a/memory.max", "500"), ("c/memory.high", "7")];
        assert_eq!(available("0::/a/b", &limits), Some(500));
        assert_eq!(available("0::/c", &limits), Some(7));
        assert_eq!(available("0::/", &[("memory.max", "600")]), Some(600));
    }

    #[test]
    fn a_cgroup_of_version_1_is_found_on_a_host_and_in_a_container() {
        for file in ["memory/docker/a/memory.limit_in_bytes", "memory/memory.limit_in_bytes"] {
            assert_eq!(available("5:cpu:/\n4:memory:/docker/a\n0::/", &[(file, "500")]), Some(500));
        }
    }

    #[test]
    fn without_a_limit_the_memory_of_the_machine_is_available() {
        let unlimited = [("memory/memory.limit_in_bytes", "9223372036854771712")];
        assert_eq!(available("4:memory:/", &unlimited), Some(8_192));
        assert_eq!(available("garbage", &[]), Some(8_192));
        assert_eq!(bytes(tempfile::tempdir().unwrap().path()), None);
    }
}
