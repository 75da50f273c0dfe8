//! The text of `tombolo --version`.

/// The release's number and the commit, which `build.rs` finds.
pub(super) const VERSION: &str =
    concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_COMMIT"), ")");

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::cli::Cli;

    #[test]
    fn the_version_has_a_number_and_a_commit() {
        let printed = Cli::try_parse_from(["tombolo", "--version"]).unwrap_err().to_string();
        let rest = printed.strip_prefix(concat!("tombolo ", env!("CARGO_PKG_VERSION"), " ("));
        let commit = rest.and_then(|rest| rest.strip_suffix(")\n")).expect(&printed);
        let is_hash = commit.len() == 7 && commit.chars().all(|c| c.is_ascii_hexdigit());
        let is_clone = std::path::Path::new("../../.git").exists();
        assert!(is_hash || (!is_clone && commit == "unknown commit"), "{printed}");
    }
}
