//! Counts the instructions and allocations of a running server with valgrind's callgrind.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail, ensure};

use crate::binary::run_to_end;

/// The entry points of Tombolo's allocator, and of Redis's.
pub(super) const MIMALLOC: &str = "mi_wmalloc_small mi_wzalloc_small mi_malloc mi_zalloc mi_realloc \
                                   mi_malloc_aligned mi_zalloc_aligned mi_realloc_aligned";
pub(super) const JEMALLOC: &str = "malloc calloc realloc je_malloc je_calloc je_realloc";

/// Returns the words that run a server under callgrind, with its files in `folder`.
pub(super) fn launcher(folder: &Path) -> anyhow::Result<Vec<String>> {
    run_to_end(Command::new("valgrind").arg("--version")).context("valgrind is needed")?;
    // Redis starts through a script.
    let words = "valgrind --quiet --tool=callgrind --trace-children=yes --compress-strings=no";
    let files = ["--callgrind-out-file", "--vgdb-prefix"].map(|flag| file_flag(flag, folder));
    Ok(words.split(' ').map(str::to_owned).chain(files).collect())
}

fn file_flag(flag: &str, folder: &Path) -> String {
    format!("{flag}={}/profile", folder.display())
}

/// Returns the profile of process `pid` since the previous call.
pub(super) fn take_profile(folder: &Path, pid: u32) -> anyhow::Result<String> {
    let words = [&file_flag("--vgdb-prefix", folder), &format!("--pid={pid}"), "dump"];
    run_to_end(Command::new("vgdb").args(words).stderr(Stdio::null()))?;
    for entry in fs::read_dir(folder)? {
        let file = entry?.path();
        // Callgrind numbers its dumps.
        if file.extension().is_some() && file.with_extension("").ends_with("profile") {
            let profile = fs::read_to_string(&file)?;
            fs::remove_file(file)?;
            return Ok(profile);
        }
    }
    bail!("callgrind wrote no profile")
}

/// Returns a profile's instructions, and its calls of the functions in `allocator`.
pub(super) fn counts(profile: &str, allocator: &str) -> anyhow::Result<[f64; 2]> {
    let (_, total) = profile.rsplit_once("\ntotals:").context("the profile is incomplete")?;
    let mut allocations = 0.0;
    for call in profile.split("\ncfn=").skip(1) {
        let (callee, rest) = call.split_once("\ncalls=").context("a call has no count")?;
        // The names of callers can follow an apostrophe.
        if allocator.split(' ').any(|name| callee.split('\'').next() == Some(name)) {
            allocations += rest.split(' ').next().unwrap_or_default().parse::<f64>()?;
        }
    }
    ensure!(allocations > 0.0, "the profile has none of {allocator}; use a binary with symbols");
    Ok([total.trim().parse()?, allocations])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_calls_of_the_allocator_count_and_a_profile_without_them_is_refused() {
        let profile = "fn=a\ncfn=malloc\ncalls=3 0\n0 90\ncfn=malloc_usable_size\ncalls=5 0\n0 9\n\
                       cfn=realloc'a\ncalls=4 0\n0 21\n\ntotals: 120\n";
        assert_eq!(counts(profile, JEMALLOC).ok(), Some([120.0, 7.0]));
        assert!(counts(profile, MIMALLOC).unwrap_err().to_string().contains("with symbols"));
    }
}
