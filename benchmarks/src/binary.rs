//! Finds the program under test, `target/dist/tombolo`, and builds it if it is missing.
//!
//! An existing binary is never rebuilt, because a run must measure the file that was put there. The
//! report gives its age and warns if it is older than the commit.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use anyhow::{Context as _, ensure};

#[derive(Debug)]
pub(crate) struct Binary {
    pub(crate) path: PathBuf,
    /// The file's modification time.
    pub(crate) built: SystemTime,
}

impl Binary {
    /// Returns the binary at `explicit`, or else that of the `dist` profile.
    pub(crate) fn find(explicit: Option<&Path>) -> anyhow::Result<Self> {
        let path = match explicit {
            Some(path) => {
                path.canonicalize().with_context(|| format!("no binary at {}", path.display()))?
            }
            None => dist()?,
        };
        let built = path.metadata().and_then(|metadata| metadata.modified());
        let built =
            built.with_context(|| format!("cannot read the metadata of {}", path.display()))?;
        Ok(Self { path, built })
    }
}

/// Returns the workspace in which cargo runs this program, or else the one in which it was built.
pub(crate) fn workspace() -> PathBuf {
    let own =
        env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let own = Path::new(&own);
    own.parent().unwrap_or(own).to_owned()
}

/// Returns the cargo target directory that holds this executable.
pub(crate) fn target_dir() -> anyhow::Result<PathBuf> {
    let own = env::current_exe()?;
    let target = own.ancestors().nth(2).context("the executable is not in a target directory")?;
    Ok(target.to_owned())
}

fn dist() -> anyhow::Result<PathBuf> {
    let path = target_dir()?.join("dist/tombolo");
    if !path.is_file() {
        build()?;
    }
    ensure!(path.is_file(), "cargo succeeded, but there is no binary at {}", path.display());
    Ok(path)
}

fn build() -> anyhow::Result<()> {
    // `cargo run` sets `CARGO`.
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["build", "--profile", "dist", "--locked", "--package", "tombolo"]);
    command.arg("--target-dir").arg(target_dir()?).current_dir(workspace());
    run_to_end(&mut command).context("cannot build the binary under test")
}

/// Runs a command with this process's output. Fails unless it succeeds.
pub(crate) fn run_to_end(command: &mut Command) -> anyhow::Result<()> {
    let status = command.status().with_context(|| format!("cannot run {command:?}"))?;
    ensure!(status.success(), "{command:?} failed: {status}");
    Ok(())
}

/// Returns a placeholder that tests never run.
#[cfg(test)]
pub(crate) fn for_tests() -> Binary {
    Binary { path: "tombolo".into(), built: SystemTime::UNIX_EPOCH }
}
