//! Holds a process to a share of one core, in a cgroup of version 1 or 2. That needs root.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

/// A cgroup of one process. Drop it after the process has ended.
pub(crate) struct CpuQuota(PathBuf);

impl CpuQuota {
    pub(crate) fn hold(pid: u32, percent: u32) -> anyhow::Result<Self> {
        let root = Path::new("/sys/fs/cgroup");
        let is_v2 = root.join("cgroup.controllers").exists();
        let (mount, file) = if is_v2 { ("", "cpu.max") } else { ("cpu", "cpu.cfs_quota_us") };
        let group = Self(root.join(mount).join(format!("tombolo-{pid}")));
        fs::create_dir(&group.0).context("cannot create a cgroup; run as root")?;
        // The default period is 100,000 µs.
        let quota_us = (1_000 * percent).to_string();
        fs::write(group.0.join(file), quota_us).context("the cgroup has no cpu controller")?;
        fs::write(group.0.join("cgroup.procs"), pid.to_string())?;
        Ok(group)
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir(&self.0) {
            crate::report::progress(&format!("cannot remove {}: {error}", self.0.display()));
        }
    }
}
