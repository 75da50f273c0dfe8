//! Confines external crates to certain folders, so that frameworks stay replaceable.
//!
//! Only direct dependencies are checked.

use crate::manifest::{DependencyKind, manifests};
use crate::{Finding, Tree};

/// A family of crates and the folders it may be used in.
struct Confined {
    /// A crate name, which also matches as a prefix before `-` or `_`.
    family: &'static str,
    /// The folders that may use it. `name/` includes all subfolders.
    allowed: &'static [&'static str],
    /// Further folders whose tests may use it.
    allowed_in_tests: &'static [&'static str],
    reason: &'static str,
}

const CONFINED: [Confined; 10] = [
    Confined {
        family: "rquickjs",
        allowed: &["regions/functions"],
        allowed_in_tests: &[],
        reason: "the engine is behind a seam",
    },
    Confined {
        family: "tombolo-functions",
        allowed: &["services/server", "services/tombolo"],
        allowed_in_tests: &["services/", "regions/"],
        reason: "a region is handed its engine",
    },
    Confined {
        family: "actix",
        allowed: &["regions/actors", "services/", "benchmarks"],
        allowed_in_tests: &["regions/region"],
        reason: "actors are shells around machines that do not know them",
    },
    Confined {
        family: "redb",
        allowed: &["regions/storage"],
        allowed_in_tests: &["regions/simulation"],
        reason: "storage is behind a seam",
    },
    Confined {
        family: "tokio",
        allowed: &["regions/", "services/", "benchmarks"],
        allowed_in_tests: &["ops/features"],
        reason: OUTSIDE_SHARED,
    },
    Confined {
        family: "futures",
        allowed: &["regions/", "services/", "benchmarks"],
        allowed_in_tests: &[],
        reason: OUTSIDE_SHARED,
    },
    Confined {
        family: "rand",
        allowed: &["regions/", "services/", "benchmarks"],
        allowed_in_tests: &["ops/features"],
        reason: OUTSIDE_SHARED,
    },
    Confined {
        family: "getrandom",
        allowed: &["regions/", "services/", "benchmarks"],
        allowed_in_tests: &[],
        reason: OUTSIDE_SHARED,
    },
    Confined {
        family: "serde_json",
        allowed: &["regions/", "services/", "benchmarks", "ops/"],
        allowed_in_tests: &["shared/"],
        reason: "serde_json does not keep numbers and member order as they were sent",
    },
    Confined {
        family: "anyhow",
        allowed: &["services/server", "services/tombolo", "benchmarks"],
        allowed_in_tests: &[],
        reason: "a library's errors can be told apart",
    },
];

const OUTSIDE_SHARED: &str = "shared has no I/O, no clock, no randomness and no async";

/// Checks that external crates are used only in their allowed folders.
pub fn external_crates_are_confined(tree: &Tree) -> Vec<Finding> {
    let (manifests, mut findings) = manifests(tree);
    for manifest in &manifests {
        for dependency in &manifest.dependencies {
            for confined in CONFINED.iter().filter(|one| one.is_of_family(&dependency.package)) {
                if !confined.is_allowed(&manifest.folder, dependency.kind) {
                    let what = format!("depends on {}: {}", dependency.package, confined.reason);
                    findings.push(Finding::of(manifest.path(), what));
                }
            }
        }
    }
    findings
}

impl Confined {
    fn is_of_family(&self, package: &str) -> bool {
        package
            .strip_prefix(self.family)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(['-', '_']))
    }

    fn is_allowed(&self, folder: &str, kind: DependencyKind) -> bool {
        let is_in = |allowed: &[&str]| {
            allowed
                .iter()
                .any(|entry| folder == *entry || entry.ends_with('/') && folder.starts_with(entry))
        };
        is_in(self.allowed) || kind == DependencyKind::Tests && is_in(self.allowed_in_tests)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(folder: &str, section: &str, package: &str) -> usize {
        let path = format!("{folder}/Cargo.toml");
        let text = format!("[package]\nname = \"x\"\n[{section}]\n{package} = \"1\"");
        external_crates_are_confined(&Tree::sample([(&path, &text)])).len()
    }

    #[test]
    fn a_crate_in_a_forbidden_folder_is_found() {
        for (folder, package) in [
            ("regions/storage", "actix"),
            ("regions/actors-more", "actix-web"),
            ("shared/causality", "actix-rt"),
            ("regions/actors", "redb"),
            ("regions/simulation", "redb"),
            ("shared/protocol", "tokio"),
            ("shared/protocol", "tokio-util"),
            ("shared/replication", "rand"),
            ("shared/replication", "rand_core"),
            ("shared/datatypes", "serde_json"),
            ("services/api", "anyhow"),
        ] {
            assert_eq!(found(folder, "dependencies", package), 1, "{package} in {folder}");
        }
        assert_eq!(found("shared/replication", "dev-dependencies", "tokio"), 1);
    }

    #[test]
    fn a_crate_in_an_allowed_folder_passes() {
        for (folder, package) in [
            ("regions/actors", "actix"),
            ("services/console", "actix-web"),
            ("regions/storage", "redb"),
            ("regions/wan", "tokio"),
            ("services/tombolo", "anyhow"),
            ("shared/datatypes", "randomly"),
        ] {
            assert_eq!(found(folder, "dependencies", package), 0, "{package} in {folder}");
        }
        assert_eq!(found("regions/simulation", "dev-dependencies", "redb"), 0);
        assert_eq!(found("shared/datatypes", "dev-dependencies", "serde_json"), 0);
    }
}
