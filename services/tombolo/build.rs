//! This script gives the binary its commit, as `BUILD_COMMIT`, for `tombolo --version`.
//!
//! No other crate learns the commit, so a new one rebuilds only this crate. Uncommitted changes do not show.

use std::path::Path;
use std::process::Command;

/// `git archive` replaces this text with the commit, as `.gitattributes` asks.
const ARCHIVED: &str = "$Format:%H$";

/// The workspace, from the folder in which cargo runs this script.
const ROOT: &str = "../..";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = if ARCHIVED.starts_with('$') { checked_out() } else { Some(ARCHIVED.to_owned()) };
    let short = commit.as_deref().and_then(|commit| commit.get(..7));
    println!("cargo::rustc-env=BUILD_COMMIT={}", short.unwrap_or("unknown commit"));
}

/// Returns the commit of the clone, and has cargo watch the files that name it.
fn checked_out() -> Option<String> {
    // Sources without their own repository may lie within another one.
    if !Path::new(ROOT).join(".git").exists() {
        return None;
    }
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = Path::new(ROOT).join(git(&["rev-parse", "--git-path", name])?);
        // A missing file would rerun this script in every build.
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).current_dir(ROOT).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
