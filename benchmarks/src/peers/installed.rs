//! Locates the other stores' programs, which `benchmarks/install-peers` provides.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use tombolo_harness::Tether;

use crate::binary::{run_to_end, target_dir, workspace};
use crate::run::BenchSite;

/// The folder of the installed programs, and the place for their data.
#[derive(Debug)]
pub(super) struct StorePrograms {
    folder: PathBuf,
    pub(super) site: BenchSite,
}

impl StorePrograms {
    /// Runs the install script, which is quick if nothing is missing.
    pub(super) fn fetch(site: &BenchSite) -> anyhow::Result<Self> {
        let folder = target_dir()?.join("peers");
        let script = workspace().join("benchmarks/install-peers");
        run_to_end(Command::new(script).arg(&folder))?;
        Ok(Self { folder, site: site.clone() })
    }

    /// Creates a folder for one server, which lasts for the run.
    pub(super) fn data_folder(&self) -> anyhow::Result<PathBuf> {
        Ok(tempfile::tempdir_in(self.site.folder())?.keep())
    }

    pub(super) fn program(&self, program: &str) -> anyhow::Result<PathBuf> {
        let path = self.folder.join("bin").join(program);
        ensure!(path.is_file(), "{program} is not installed");
        Ok(path)
    }

    pub(super) fn version(&self, program: &str) -> anyhow::Result<String> {
        let output = Command::new(self.program(program)?).arg("--version").output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        version_in(&text).with_context(|| format!("{program} has no version: {text}"))
    }

    /// Builds a command that runs `program` in `folder` under `tether`.
    pub(super) fn command(
        &self,
        program: &str,
        folder: &Path,
        tether: Tether,
    ) -> anyhow::Result<Command> {
        let mut command = self.site.command(tether, &self.program(program)?);
        command.current_dir(folder).env_remove("MALLOC_CONF");
        Ok(command)
    }
}

/// Finds the first word that starts with a digit and contains a dot.
fn version_in(text: &str) -> Option<String> {
    let words = text.split([' ', '=', '\n']);
    let is_version =
        |word: &&str| word.starts_with(|c: char| c.is_ascii_digit()) && word.contains('.');
    words.filter(is_version).map(str::to_owned).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_store_has_its_own_way_to_say_its_version() {
        for (text, version) in [
            ("Redis server v=7.0.15 sha=00000000:0 malloc=jemalloc-5.3.0 bits=64", "7.0.15"),
            ("postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)", "15.18"),
            ("etcd Version: 3.4.23\nGit SHA: Not provided", "3.4.23"),
        ] {
            assert_eq!(version_in(text).as_deref(), Some(version));
        }
        assert_eq!(version_in("usage: x"), None);
    }
}
