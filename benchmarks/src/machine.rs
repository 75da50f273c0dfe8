//! Records the machine, commit and time of a run, so that figures can be compared.

use std::fmt;
use std::fs;
use std::num::NonZero;
use std::path::Path;
use std::process::Command;
use std::thread::available_parallelism;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use humantime::format_rfc3339_seconds;
use serde::{Deserialize, Serialize};

use crate::binary::{Binary, workspace};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RunMetadata {
    /// Cores that this process may use.
    cores: usize,
    processor: String,
    memory_bytes: u64,
    /// The kernel's release.
    kernel: String,
    /// The filesystem that the data is on, as `type on device`.
    filesystem: String,
    /// The commit of the sources.
    commit: String,
    /// True if tracked files differed from the commit.
    has_uncommitted_changes: bool,
    /// The binary under test.
    binary: String,
    built_at: String,
    /// True if the binary is older than the commit.
    is_older_than_commit: bool,
    pub(crate) started_at: String,
}

impl RunMetadata {
    /// Collects the metadata of a run of `binary` with data in `folder`.
    pub(crate) fn now(binary: &Binary, folder: &Path) -> Self {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        let commit = git(&["log", "-1", "--format=%h %ct"]).unwrap_or_default();
        let (commit, committed_s) = commit.split_once(' ').unwrap_or(("unknown", ""));
        let status = git(&["status", "--porcelain", "--untracked-files=no"]);
        let committed = committed_s.parse().map(|s| UNIX_EPOCH + Duration::from_secs(s));
        Self {
            cores: available_parallelism().map_or(1, NonZero::get),
            processor: field(&read("/proc/cpuinfo"), "model name").unwrap_or("unknown").to_owned(),
            memory_bytes: field(&read("/proc/meminfo"), "MemTotal")
                .and_then(|text| text.strip_suffix(" kB")?.parse::<u64>().ok())
                .map_or(0, |kilobytes| kilobytes << 10),
            kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
            filesystem: filesystem_of(folder, &read("/proc/self/mountinfo"))
                .unwrap_or_else(|| "unknown".to_owned()),
            commit: commit.to_owned(),
            has_uncommitted_changes: status.is_some_and(|status| !status.is_empty()),
            binary: binary.path.display().to_string(),
            built_at: format_rfc3339_seconds(binary.built).to_string(),
            is_older_than_commit: committed.is_ok_and(|at| binary.built < at),
            started_at: format_rfc3339_seconds(SystemTime::now()).to_string(),
        }
    }

    /// Returns true if both runs measured the same binary.
    pub(crate) fn has_binary_of(&self, other: &Self) -> bool {
        self.binary == other.binary && self.built_at == other.built_at
    }

    /// Describes the time, commit and machine for publication.
    pub(crate) fn without_paths(&self) -> String {
        let Self { started_at, commit, cores, processor, kernel, filesystem, .. } = self;
        let changes = if self.has_uncommitted_changes { " with uncommitted changes" } else { "" };
        format!(
            "{started_at}, commit {commit}{changes}\n\
             {cores} cores of {processor}, {} GiB, Linux {kernel}, {filesystem}",
            self.memory_bytes >> 30
        )
    }
}

impl fmt::Display for RunMetadata {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.without_paths())?;
        write!(f, "{}, built {}", self.binary, self.built_at)?;
        if self.is_older_than_commit {
            write!(f, ", WHICH IS BEFORE THE COMMIT: build it anew, or these are old figures")?;
        }
        Ok(())
    }
}

/// Runs git in the workspace. Returns `None` if that fails.
fn git(arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    command.arg("--no-optional-locks").args(arguments).current_dir(workspace());
    let output = command.output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Returns the value of the first line `name : value`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let lines = text.lines().filter_map(|line| line.split_once(':'));
    lines.filter(|(found, _)| found.trim() == name).map(|(_, value)| value.trim()).next()
}

/// Finds the filesystem of `path` in `/proc/[pid]/mountinfo`. The longest mount point wins, and among equals
/// the last, which hides the others.
fn filesystem_of(path: &Path, mountinfo: &str) -> Option<String> {
    let mounts = mountinfo.lines().filter_map(|line| {
        let (mount, filesystem) = line.split_once(" - ")?;
        let point = mount.split(' ').nth(4)?;
        let mut fields = filesystem.split(' ');
        let (kind, device) = (fields.next()?, fields.next()?);
        path.starts_with(point).then(|| (point.len(), format!("{kind} on {device}")))
    });
    mounts.max_by_key(|(bytes, _)| *bytes).map(|(_, filesystem)| filesystem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_filesystem_is_that_of_the_innermost_mount() {
        let mountinfo = "\
            22 1 254:0 / / rw,relatime - ext4 /dev/vda rw\n\
            30 22 0:25 / /a rw shared:5 - tmpfs none rw\n\
            31 22 0:26 / /a/b rw shared:5 master:1 - xfs /dev/vdb rw\n";
        let of = |path| filesystem_of(Path::new(path), mountinfo);
        assert_eq!(of("/x/y").as_deref(), Some("ext4 on /dev/vda"));
        assert_eq!(of("/a/c").as_deref(), Some("tmpfs on none"));
        assert_eq!(of("/a/b/c").as_deref(), Some("xfs on /dev/vdb"));
        assert_eq!(of("/ab").as_deref(), Some("ext4 on /dev/vda"));
        assert_eq!(filesystem_of(Path::new("/x"), "nonsense\n"), None);
    }

    #[test]
    fn a_field_is_found_whatever_surrounds_its_name() {
        assert_eq!(field("a\t: 1\nmodel name\t: X 2: y\n", "model name"), Some("X 2: y"));
        assert_eq!(field("MemTotal:       24683 kB\n", "MemTotal"), Some("24683 kB"));
        assert_eq!(field("MemTotals: 1\n", "MemTotal"), None);
    }
}
